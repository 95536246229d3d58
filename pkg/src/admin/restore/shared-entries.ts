/** Joins the entries of two states beside the tenants' records: certificates, and a stream set's removals, lists and summary. */
import type { WriteRights } from "../owner/write-rights.js";
import { Directory, isOwnKey, type Summary } from "../state/directory.js";
import { decisionCount } from "../state/members.js";
import type { Removal } from "../state/set-state.js";
import type { StateList } from "../state/state-list.js";
import type { Entries } from "./tenant-record.js";

type Shared = Summary & {
  removal?: Removal;
  items?: string[];
  fullPages?: number;
  rights?: WriteRights;
};

const union = (one: string[] = [], other: string[] = []): string[] => [...new Set([...one, ...other])];

/** Every entry of both states. A tenant's or an application's entry that both have is the surviving one. */
export async function joinShared(
  surviving: Entries,
  backup: Entries,
  owner: string,
  users: Set<string>,
): Promise<Entries> {
  const joined = new Map([...backup, ...surviving]);
  let hasOtherLists = false;
  for (const [key, saved] of backup) {
    const own = surviving.get(key);
    if (own === undefined || own === saved || !isOwnKey(key)) continue;
    const entry = joinEntry(JSON.parse(own), JSON.parse(saved));
    hasOtherLists ||= entry.items !== undefined;
    joined.set(key, JSON.stringify(entry));
  }
  if (!hasOtherLists) return joined;
  const target = new Directory(joined, owner);
  for (const source of [surviving, backup].map((entries) => new Directory(entries, owner))) {
    await addMissing(source.names, target.names);
    for (const user of users) await addMissing(source.namesOf(user), target.namesOf(user));
  }
  return joined;
}

async function addMissing(source: StateList, target: StateList): Promise<void> {
  const known = new Set(await target.all());
  for (const item of await source.all()) if (!known.has(item)) await target.add(item);
}

/** Changes `own`. */
function joinEntry(own: Shared, saved: Shared): Shared {
  if (saved.items) return isLonger(saved, own) ? saved : own;
  if (saved.rights) return saved.rights.generation > (own.rights?.generation ?? 0) ? saved : own;
  if (saved.removal) own.removal = laterRemoval(own.removal, saved.removal);
  if (saved.earlierOwners) own.earlierOwners = union(own.earlierOwners, saved.earlierOwners);
  if (saved.restore) own.restore = joinRestores(own.restore ?? saved.restore, saved.restore);
  for (const [field, starts] of Object.entries(saved.deployed ?? {})) {
    const lastAtMs = own.deployed?.[field]?.at(-1)?.atMs ?? 0;
    if (starts.some(({ atMs }) => atMs > lastAtMs)) own.deployed = { ...own.deployed, [field]: starts };
  }
  return own;
}

function isLonger({ fullPages = 0, items = [] }: Shared, than: Shared): boolean {
  return (fullPages - (than.fullPages ?? 0) || items.length - (than.items?.length ?? 0)) > 0;
}

function laterRemoval(own: Removal | undefined, saved: Removal): Removal {
  if (!own || decisionCount(saved) > decisionCount(own)) return saved;
  return own.isRemoved && saved.isRemoved ? { ...own, removedFrom: union(own.removedFrom, saved.removedFrom) } : own;
}

type Restore = NonNullable<Summary["restore"]>;

/** Between two restores, only a readmission changes the list. */
function joinRestores(own: Restore, saved: Restore): Restore {
  if (own.salt !== saved.salt) return { ...own, removed: union(own.removed, saved.removed) };
  return { ...own, removed: own.removed.filter((user) => saved.removed.includes(user)) };
}
