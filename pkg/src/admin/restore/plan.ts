/** Decides a restore. The planner reads only its arguments and changes none of them. It is asynchronous only to hash. */

import { undelete } from "../state/decisions.js";
import { Directory } from "../state/directory.js";
import type { NameState } from "../state/names.js";
import { encodeState } from "../state/stored-format.js";
import { ENDED_ACTIONS, type TenantRecovery } from "../tenants/recover-tenants.js";
import { type Tenant, tenantsOf } from "../tenants/tenants.js";
import { obeyRemovals, obeyRestrictions } from "./carry-decisions.js";
import { coverageOf, type OpenStream } from "./coverage.js";
import { joinShared } from "./shared-entries.js";
import { type Entries, type Relation, readRecord, readRecords, relate, type TenantRecord } from "./tenant-record.js";

export interface RestoreFacts {
  /** The address of the owner's keys. */
  owner: string;
  /** The state in the backup. It is empty in a backup of release 0.5.0. */
  backup: Entries;
  surviving: Entries;
  /** The provider that has the backup's data, and the address at which it will run. */
  provider: { context: string; node: string; open: OpenStream[]; closed: string[] };
  /** By context: the address of another provider that serves a current stream of the surviving state. */
  serving: ReadonlyMap<string, string>;
  /** The operator's decisions. */
  remove?: readonly string[] | undefined;
  undelete?: readonly string[] | undefined;
  prefersBackup?: boolean | undefined;
  acceptsOutdated?: boolean | undefined;
}

export type Step =
  /** `removed` are the users whom only the other record has removed. */
  | { step: "choose-state"; name: string; surviving: Relation; from: "backup" | "surviving"; removed: string[] }
  | { step: "keep-aside" }
  | { step: "place-data" }
  | { step: "write-state"; entries: number }
  | RecoverStep;

export interface RecoverStep {
  step: "recover";
  name: string;
  action: TenantRecovery["action"];
  /** The stream that is copied. */
  source: string | undefined;
  members: string[];
  removed: string[];
}

export type Refusal =
  | { reason: "in-use"; node: string }
  | { reason: "no-state" | "foreign-state" }
  | { reason: "unrelated" | "moved" | "outdated"; name: string }
  | { reason: "unlisted-members" | "unknown-lanes"; name: string; items: string[] };

export interface RestorePlan {
  /** If there is one, there are no steps. */
  refusals: Refusal[];
  steps: Step[];
  /** The entries that `write-state` stores. */
  changes: Entries;
  /** The streams for which neither state has a name. */
  unnamed: string[];
}

interface Draft {
  entries: Entries;
  steps: Step[];
  refusals: Refusal[];
}

export async function planRestore(facts: RestoreFacts): Promise<RestorePlan> {
  const { owner, backup, surviving, provider } = facts;
  const saved = await readRecords(backup);
  const own = await readRecords(surviving);
  const users = [...saved.values(), ...own.values()].flatMap(({ state }) => state.members.map(({ user }) => user));
  const entries = await joinShared(surviving, backup, owner, new Set(users));
  const draft: Draft = { entries, steps: [], refusals: await checkSurviving(facts, own, saved) };
  for (const [key, record] of saved) await chooseRecord(facts, draft, key, record);
  await undoDeletions(facts, entries);

  const tenants = await tenantsOf(new Directory(entries, owner));
  const recoveries = await planRecoveries(facts, draft, tenants);
  const { isForeign } = await coverageOf(entries, owner, provider.open);
  const lacksState = tenants.length === 0 || (isForeign && recoveries.every(({ action }) => action === "skip"));
  if (provider.open.length > 0 && lacksState) draft.refusals.push({ reason: "no-state" });
  const inUse = draft.refusals.find(({ reason }) => reason === "in-use");
  if (draft.refusals.length > 0)
    return { refusals: inUse ? [inUse] : draft.refusals, steps: [], changes: new Map(), unnamed: [] };

  const changes = new Map([...entries].filter(([key, value]) => surviving.get(key) !== value));
  const { steps } = draft;
  if ([...changes.keys()].some((key) => surviving.has(key))) steps.push({ step: "keep-aside" });
  steps.push({ step: "place-data" });
  if (changes.size > 0) steps.push({ step: "write-state", entries: changes.size });
  const named = new Set(tenants.flatMap(({ streamId, otherStreamIds }) => [streamId, ...otherStreamIds]));
  const unnamed = provider.open.filter((it) => it.owner === owner && !named.has(it.streamId)).map((it) => it.streamId);
  return { refusals: [], steps: [...steps, ...recoveries], changes, unnamed };
}

/** One state may have tenants at several providers. Only a state with no tenant of the backup is another system's. */
async function checkSurviving(
  { owner, surviving, provider, serving, prefersBackup }: RestoreFacts,
  own: Map<string, TenantRecord>,
  saved: Map<string, TenantRecord>,
): Promise<Refusal[]> {
  const twin = serving.get(provider.context);
  if (twin) return [{ reason: "in-use", node: twin }];
  if ([...own.values()].some(({ context }) => context === provider.context)) return [];
  if ((await tenantsOf(new Directory(surviving, owner))).length === 0) return [];
  const isBehind = [...saved].some(([key, record]) => ["older", "equal"].includes(relate(own.get(key), record)));
  if (isBehind) return [];
  const [node] = serving.values();
  if (node) return [{ reason: "in-use", node }];
  return prefersBackup ? [] : [{ reason: "foreign-state" }];
}

/** The surviving record wins only if it has every decision of the backup's. */
async function chooseRecord(facts: RestoreFacts, draft: Draft, key: string, saved: TenantRecord): Promise<void> {
  const own = await readRecord(facts.surviving, key, saved.streamId);
  const relation = relate(own, saved);
  const name = saved.state.name ?? saved.streamId;
  const isStranded = own !== undefined && (await hasStranded(facts, own, saved, relation));
  if ((relation === "equal" || relation === "newer") && !isStranded) {
    draft.steps.push({ step: "choose-state", name, surviving: relation, from: "surviving", removed: [] });
    return;
  }
  const doubts: Refusal[] = isStranded ? [{ reason: "moved", name }] : [];
  const removed = own ? obeyRemovals(saved, own) : [];
  if (relation === "unrelated") doubts.push({ reason: "unrelated", name });
  else if (own && relation !== "older") doubts.push(...(await joinDiverged(facts, name, saved, own)));
  if (!facts.prefersBackup) draft.refusals.push(...doubts);
  const node = relation !== "older" && facts.serving.get(own?.context ?? "");
  if (node) draft.refusals.push({ reason: "in-use", node });
  adopt(facts, draft.entries, key, saved, own);
  draft.steps.push({ step: "choose-state", name, surviving: relation, from: "backup", removed });
}

/** Whether the tenant has moved since the backup, to a place where a restore can neither recover it nor leave it. */
async function hasStranded(
  { owner, surviving, provider, serving, prefersBackup }: RestoreFacts,
  own: TenantRecord,
  saved: TenantRecord,
  relation: Relation,
): Promise<boolean> {
  if (relation !== "newer" && relation !== "diverged") return false;
  if (own.streamId === saved.streamId || saved.context !== provider.context || own.state.life.phase === "deleted")
    return false;
  if (own.context === undefined) return false;
  if (own.context !== provider.context) {
    const isGivenUp = prefersBackup === true && !serving.has(own.context);
    return relation === "diverged" || own.nodes.includes(provider.node) || isGivenUp;
  }
  // Other keys cannot copy the backup's stream.
  const [tenant] = await tenantsOf(new Directory(surviving, owner), { only: own.state.name ?? "" });
  const isSaved = provider.open.some((stream) => stream.streamId === saved.streamId && stream.owner === owner);
  return isSaved && own.state.name !== undefined && (tenant?.status ?? "moved") === "moved";
}

/** Changes `saved.state`, and returns the differences that no fact decides. */
async function joinDiverged(
  { remove = [] }: RestoreFacts,
  name: string,
  saved: TenantRecord,
  own: TenantRecord,
): Promise<Refusal[]> {
  const doubts: Refusal[] = [];
  const lanes = await obeyRestrictions(saved, own);
  if (lanes.length > 0) doubts.push({ reason: "unknown-lanes", name, items: lanes });
  if (!own.state.isListOnly || saved.state.life.phase === "deleted") return doubts;
  // A confirmed list lacks both the users who had left and those who joined later.
  const listed = new Set([...own.state.members.map(({ user }) => user), ...remove]);
  const unlisted = saved.state.members.filter(({ user, isRemoved }) => !isRemoved && !listed.has(user));
  if (unlisted.length > 0) doubts.push({ reason: "unlisted-members", name, items: unlisted.map(({ user }) => user) });
  return doubts;
}

/** Puts the backup's record into `entries`. */
function adopt(
  { backup, provider }: RestoreFacts,
  entries: Entries,
  key: string,
  saved: TenantRecord,
  own: TenantRecord | undefined,
): void {
  for (const [id, state] of saved.streams) if (entries.has(id)) entries.set(id, encodeState(state));
  entries.set(saved.streamId, encodeState(saved.state));
  const entry: NameState = JSON.parse(backup.get(key) as string);
  if (!entry.streams) return;
  // A drill's state must not name the live provider.
  for (const stream of entry.streams) if (stream.context === provider.context) stream.nodes = [provider.node];
  // An earlier attempt may have left copies at a provider that the operator has started.
  const copies = [...(own?.streams.keys() ?? [])].filter((id) => !saved.streams.has(id));
  if (copies.length > 0) entry.copies = [...(entry.copies ?? []), ...copies];
  entries.set(key, JSON.stringify(entry));
}

/** Changes `entries`. A tenant whose data the backup lacks stays deleted. */
async function undoDeletions({ owner, provider, undelete: names = [] }: RestoreFacts, entries: Entries): Promise<void> {
  const directory = new Directory(entries, owner);
  const open = new Set(provider.open.map(({ streamId }) => streamId));
  for (const name of names) {
    const [tenant] = await tenantsOf(directory, { only: name });
    if (tenant?.status !== "deleted") continue;
    if (![tenant.streamId, ...tenant.otherStreamIds].some((id) => open.has(id))) continue;
    await directory.stream(tenant.streamId).change(undelete);
  }
}

async function planRecoveries(facts: RestoreFacts, draft: Draft, tenants: Tenant[]): Promise<RecoverStep[]> {
  const { owner, backup, provider, remove = [] } = facts;
  const directory = new Directory(draft.entries, owner);
  const open = new Set(provider.open.map(({ streamId }) => streamId));
  const closed = new Set(provider.closed);
  const outdated = new Set((await coverageOf(draft.entries, owner, provider.open)).outdated);
  const steps: RecoverStep[] = [];
  for (const { name, status, streamId } of tenants) {
    const { members, redirection, facts: pinned } = await directory.stream(streamId).load();
    const lineage = [...(redirection?.predecessors ?? []).map((it) => it.streamId), streamId];
    const source = lineage.reverse().find((id) => open.has(id) || closed.has(id));
    const isHere = (pinned?.context ?? provider.context) === provider.context;
    const action = ENDED_ACTIONS[status] ?? (isHere ? (source ? "copy" : "lost") : "skip");
    // The backup's own state is at most minutes older than its data. Any other state may lack old removals.
    const isOutdated = action === "copy" && !backup.has(streamId) && (outdated.has(streamId) || closed.has(streamId));
    if (isOutdated && !facts.acceptsOutdated) draft.refusals.push({ reason: "outdated", name });
    const removed = new Set([...members.filter(({ isRemoved }) => isRemoved).map(({ user }) => user), ...remove]);
    const admitted = members.map(({ user }) => user).filter((user) => !removed.has(user));
    steps.push({ step: "recover", name, action, source, members: admitted, removed: [...removed] });
  }
  return steps;
}
