/**
 * A tenant's decisions as one record, with one rule for each. Every other field of a state describes a single stream.
 *
 * A migration, a recovery and a restore all read the record with `decisionsOf`, and store it with `obey`.
 * Joining never undoes a decision. A readmission or an undeletion wins only because its count is higher.
 */
import { archiveErasures, withAllErasures } from "./erasure-archive.js";
import { addErasures, dateDeletions, type ErasedFile, type ErasedMessage, type Erasures } from "./erasures.js";
import { markClosed, markTenantDeleted, wasClosed, withoutDeletion } from "./life-cycle.js";
import { decisionCount, markRemoved, memberOf } from "./members.js";
import type { StateFile, StreamState } from "./state.js";

export type Settings = Pick<StreamState, "config" | "configBlock" | "declared" | "overridden">;

export interface Decisions {
  /** By user: how many removals and readmissions there were. An odd count is a removal. */
  members: ReadonlyMap<string, number>;
  isListOnly: boolean;
  /** By position. */
  erasedMessages: ReadonlyMap<string, ErasedMessage>;
  /** By hash. */
  erasedFiles: ReadonlyMap<string, ErasedFile>;
  deletedDocuments: ReadonlyMap<string, true>;
  /** By the lane's id in one stream: the date, or `Infinity` if release 0.7.0 stored none. */
  deletedLanes: ReadonlyMap<string, number>;
  /** 0 without authors, 1 with them, and 2 once snapshots also need the owner's stamp. */
  authors: number;
  settings: Settings;
  /** How many deletions and undeletions there were. An odd count is a deletion. */
  deletions: number;
  isClosed: boolean;
}

export type Decision = keyof Decisions;

/** The decision that each stored field belongs to. Null is a fact of one stream, which no other stream inherits. */
export const DECISION_OF: Record<keyof StreamState, Decision | Decision[] | null> = {
  members: "members",
  isListOnly: "isListOnly",
  erasedMessages: "erasedMessages",
  erasedFiles: "erasedFiles",
  deletedDocuments: "deletedDocuments",
  deletedLanes: "deletedLanes",
  deletedAtMs: "deletedLanes",
  archived: ["erasedMessages", "erasedFiles", "deletedDocuments", "deletedLanes"],
  authors: "authors",
  config: "settings",
  configBlock: "settings",
  declared: "settings",
  overridden: "settings",
  undeletions: "deletions",
  life: ["deletions", "isClosed"],
  version: null,
  name: null,
  creations: null,
  indexedMembers: null,
  facts: null,
  published: null,
  generation: null,
  submitted: null,
  revoked: null,
  revokedAtMs: null,
  isStale: null,
  isDoubted: null,
  copiedFrom: null,
  incoming: null,
  firstKeyAfterCopy: null,
  copyLease: null,
  redirection: null,
  hasStoredLinks: null,
  hasStoredNote: null,
  appliedErasures: null,
  expiry: null,
  summary: null,
  isUpgraded: null,
};

/** The id of a lane's copy in a later stream. Undefined if that stream has no lane for it. */
export type LaneCopy = (lane: string) => string | undefined;

interface Rule<T> {
  read(state: StreamState): T;
  /** `value` includes the state's own. */
  write(state: StreamState, value: T): void;
  /** It ignores order and repetition, and its result includes both values. */
  join(one: T, other: T): T;
  includes(later: T, earlier: T): boolean;
  inSuccessor(value: T, copyOf: LaneCopy): T;
  /** The part that takes something away. It holds even if a restore sets its state aside. */
  restriction(value: T): T;
  /** Only two states of one stream can be compared. */
  isPerStream?: true;
  /** The part of `value` that must be stored beside `known`. By default it is all. */
  beyond?(value: T, known: T): T;
}

const same = <T>(value: T): T => value;
const isOdd = (count: number): boolean => count % 2 === 1;

function filter<T>(entries: ReadonlyMap<string, T>, test: (key: string, entry: T) => boolean): Map<string, T> {
  return new Map([...entries].filter(([key, entry]) => test(key, entry)));
}

function joinByKey<T>(pick: (one: T, other: T) => T): Rule<ReadonlyMap<string, T>>["join"] {
  return (one, other) => {
    const joined = new Map(one);
    for (const [key, entry] of other) joined.set(key, joined.has(key) ? pick(joined.get(key) as T, entry) : entry);
    return joined;
  };
}

/** The rule of a list of erasures. `pick` chooses between two entries for the same data. */
function finalEntries<T>(
  read: (state: Erasures) => [string, T][] | undefined,
  toErasures: (entries: ReadonlyMap<string, T>) => Erasures,
  pick: (one: T, other: T) => T,
): Rule<ReadonlyMap<string, T>> {
  return {
    // A repeated entry leaves the first one in force.
    read: (state) => new Map([...(read(state) ?? []), ...(read(state) ?? []).reverse()]),
    write: (state, entries) => addErasures(state, toErasures(entries)),
    join: joinByKey(pick),
    includes: (later, earlier) => [...earlier.keys()].every((key) => later.has(key)),
    inSuccessor: same,
    restriction: same,
    beyond: (entries, known) => filter(entries, (key) => !known.has(key)),
  };
}

/** The value of the higher rank. Their texts decide between equal ranks, so the order of the arguments never does. */
function higher<T>(rankOf: (value: T) => number): (one: T, other: T) => T {
  return (one, other) => {
    if (rankOf(one) !== rankOf(other)) return rankOf(one) > rankOf(other) ? one : other;
    return JSON.stringify(one) <= JSON.stringify(other) ? one : other;
  };
}

/** Settings without a block, as those of earlier releases, count as after the creation and before any with a block. */
function heightOf({ config, configBlock }: Settings): number {
  if (!config) return -2;
  return configBlock === null ? -1 : (configBlock?.height ?? 0);
}

export const RULES: { [Field in Decision]: Rule<Decisions[Field]> } = {
  members: {
    read: ({ members }) => new Map(members.map((member) => [member.user, decisionCount(member)])),
    write(state, counts) {
      const stored = RULES.members.read(state);
      for (const [user, count] of filter(counts, (user, count) => stored.get(user) !== count)) {
        if (isOdd(count)) markRemoved(state, user);
        const member = memberOf(state, user);
        member.isRemoved = isOdd(count);
        if (count > 1) member.readmissions = Math.floor(count / 2);
      }
    },
    join: joinByKey(Math.max),
    includes: (later, earlier) => [...earlier].every(([user, count]) => count <= (later.get(user) ?? -1)),
    inSuccessor: same,
    restriction: (counts) => filter(counts, (_, count) => isOdd(count)),
  },
  isListOnly: {
    read: (state) => state.isListOnly === true,
    write(state, isListOnly) {
      if (isListOnly) state.isListOnly = true;
    },
    join: (one, other) => one || other,
    // The owner can lift it. That raises the stream's generation, which orders the two states.
    includes: () => true,
    inSuccessor: same,
    restriction: same,
  },
  erasedMessages: finalEntries<ErasedMessage>(
    (state) => state.erasedMessages?.map((message) => [message.position, message]),
    (messages) => ({ erasedMessages: [...messages.values()] }),
    higher(({ atMs }) => -atMs),
  ),
  erasedFiles: finalEntries<ErasedFile>(
    (state) => state.erasedFiles?.map((file) => [file.hash, file]),
    (files) => ({ erasedFiles: [...files.values()] }),
    higher(({ atMs }) => -atMs),
  ),
  deletedDocuments: finalEntries<true>(
    (state) => state.deletedDocuments?.map((name) => [name, true]),
    (names) => ({ deletedDocuments: [...names.keys()] }),
    same,
  ),
  deletedLanes: {
    ...finalEntries<number>(
      (state) => state.deletedLanes?.map((lane) => [lane, state.deletedAtMs?.[lane] ?? Infinity]),
      (lanes) => ({
        deletedLanes: [...lanes.keys()],
        deletedAtMs: Object.fromEntries(filter(lanes, (_, atMs) => atMs !== Infinity)),
      }),
      Math.min,
    ),
    inSuccessor(lanes, copyOf) {
      const copies = [...lanes].map(([lane, atMs]) => [copyOf(lane), atMs] as const);
      return new Map(copies.filter((copy): copy is [string, number] => copy[0] !== undefined));
    },
    isPerStream: true,
  },
  authors: {
    read: ({ authors }) => (authors ? 1 + Number(authors.format2After !== undefined) : 0),
    write(state, level) {
      if (level === RULES.authors.read(state)) return;
      // A copy that began without authors has unsigned records.
      state.authors ??= { isStrict: !(state.copiedFrom ?? state.incoming), removals: [] };
      if (level > 1) state.authors.format2After ??= 0;
      delete state.hasStoredNote;
    },
    join: Math.max,
    includes: (later, earlier) => later >= earlier,
    inSuccessor: same,
    // Readers would refuse the records that another state has let members write without signatures.
    restriction: () => 0,
  },
  settings: {
    read: ({ config, configBlock, declared, overridden }) =>
      JSON.parse(JSON.stringify({ config, configBlock, declared, overridden })),
    write(state, { config, configBlock, declared, overridden }) {
      if (config) Object.assign(state, structuredClone({ config, configBlock, declared, overridden }));
    },
    join: higher(heightOf),
    includes: (later, earlier) =>
      Object.entries(earlier.config ?? {}).every(([field, value]) => later.config?.[field] === value) ||
      heightOf(later) > heightOf(earlier),
    // A block belongs to one stream. Its successor is created with these settings.
    inSuccessor: (settings) => (settings.config ? { ...settings, configBlock: null } : settings),
    restriction: () => ({}),
    isPerStream: true,
  },
  deletions: {
    read: ({ life, undeletions = 0 }) => 2 * undeletions + Number(life.phase === "deleted"),
    write(state, count) {
      state.life = isOdd(count) ? markTenantDeleted(state.life) : withoutDeletion(state.life);
      if (count > 1) state.undeletions = Math.floor(count / 2);
    },
    join: Math.max,
    includes: (later, earlier) => later >= earlier,
    // A deleted tenant gets a successor only by an undeletion.
    inSuccessor: (count) => count - (count % 2),
    restriction: (count) => (isOdd(count) ? count : 0),
  },
  isClosed: {
    read: ({ life }) => wasClosed(life),
    write(state, isClosed) {
      if (isClosed) state.life = markClosed(state.life);
    },
    join: (one, other) => one || other,
    includes: (later, earlier) => later || !earlier,
    // A copy closes its source, and the tenant lives on.
    inSuccessor: () => false,
    restriction: same,
  },
};

export const DECISIONS = Object.keys(RULES) as Decision[];

function byRule(
  compute: <Field extends Decision>(rule: Rule<Decisions[Field]>, field: Field) => Decisions[Field],
): Decisions {
  const entryOf = <Field extends Decision>(field: Field): [Field, unknown] => [field, compute(RULES[field], field)];
  return Object.fromEntries(DECISIONS.map(entryOf)) as unknown as Decisions;
}

/** `state` must come from `withAllErasures`. */
export function decisionsOf(state: StreamState): Decisions {
  if (state.archived) throw new Error("The state's archived erasures were not read.");
  return byRule((rule) => rule.read(state));
}

export async function loadDecisions(file: StateFile, stored?: StreamState): Promise<Decisions> {
  return decisionsOf(await withAllErasures(file, stored));
}

export function joinDecisions(one: Decisions, other: Decisions): Decisions {
  return byRule((rule, field) => rule.join(one[field], other[field]));
}

export function inSuccessor(decisions: Decisions, copyOf: LaneCopy): Decisions {
  return byRule((rule, field) => rule.inSuccessor(decisions[field], copyOf));
}

export function restrictionsOf(decisions: Decisions): Decisions {
  return byRule((rule, field) => rule.restriction(decisions[field]));
}

/** The decisions of `earlier` that `later` does not include. */
export function lacking(later: Decisions, earlier: Decisions): Decision[] {
  const isLacking = <Field extends Decision>(field: Field): boolean =>
    !RULES[field].includes(later[field], earlier[field]);
  return DECISIONS.filter(isLacking);
}

/** Joins `decisions` into `state`. A removal in a stream that has had the user also needs a revocation. */
export function obey(state: StreamState, decisions: Partial<Decisions>): void {
  const apply = <Field extends Decision>(field: Field): void => {
    const [rule, value] = [RULES[field], decisions[field]];
    if (value !== undefined) rule.write(state, rule.join(rule.read(state), value as Decisions[Field]));
  };
  for (const field of DECISIONS) apply(field);
}

/** As {@link obey}, for a stored state. */
export async function storeDecisions(file: StateFile, decisions: Partial<Decisions>): Promise<void> {
  const known = await loadDecisions(file);
  const news = { ...decisions };
  const trim = <Field extends Decision>(field: Field): void => {
    const [{ beyond }, value] = [RULES[field], decisions[field]];
    if (beyond && value !== undefined) news[field] = beyond(value as Decisions[Field], known[field]);
  };
  for (const field of DECISIONS) trim(field);
  const state = await file.change((stored) => {
    obey(stored, news);
    dateDeletions(stored, Date.now());
    return stored;
  });
  await archiveErasures(file, state);
}

/** Whether a decision was stored between two reads of one state. */
export function hasChanged(before: StreamState, after: StreamState): boolean {
  const fields = Object.keys(DECISION_OF) as (keyof StreamState)[];
  const textOf = (state: StreamState): string =>
    JSON.stringify(fields.map((field) => (DECISION_OF[field] ? state[field] : null)));
  return textOf(before) !== textOf(after);
}

/** Undoes the tenant's deletion, as a later decision. */
export function undelete(state: StreamState): void {
  const count = RULES.deletions.read(state);
  if (isOdd(count)) obey(state, { deletions: count + 1 });
}
