/**
 * Deletes the data of an ending session. In each database, one transaction adds a tombstone and deletes the rows.
 * Any number of tabs may do this at any time: a step whose tombstone exists is refused, so it never meets a later session.
 */
import { RemudaError } from "../../common/error.js";
import type { Profile } from "../../common/profile.js";
import { publishTombstone, SessionEnded } from "../../common/tombstone.js";
import { documentDatabase, earlyEdits, removeRescued, rescuedIds, UNCLAIMED } from "../../keys/document-rows.js";
import { deleteHolderKey } from "../../keys/holder-key.js";
import { transactKeys } from "../../keys/key-store.js";
import { deleteMemberKey } from "../../keys/member-key.js";
import { adoptedVaultRow, VAULTS } from "../../keys/member-vault.js";
import { partitionsOf, UserStore } from "../../keys/user-store.js";
import { announce } from "./news.js";
import { Records } from "./records.js";
import { type Plan, readSessions, type SessionRow } from "./registry.js";
import { namesOf } from "./target.js";

export async function finish(row: SessionRow, plan: Plan, profile: Profile): Promise<void> {
  const { database, user } = plan;
  publishTombstone(row.id);
  announce({ ending: row }, profile);
  const names = await namesOf(plan, profile);
  const stores = names.map((name) => new UserStore({ database, user: name }, profile));
  // The keys go first, because a start reads them while it reads the sessions.
  if (!plan.sparesKeys) {
    const deletions = [deleteHolderKey(user, row.id, profile), deleteMemberKey(user, row.id, profile)];
    await Promise.all(deletions.map((deletion) => deletion.catch(allowDone)));
  }
  const records = new Records(database, profile);
  try {
    const adopted = await records.adoptedStreams(names);
    await Promise.all([records.delete(row.id, names), deleteDocuments(row, plan, stores, profile)]);
    for (const { id } of stores) profile.deleteSentMessages?.(id);
    const vaults = adopted.map((streamId) => adoptedVaultRow(database, streamId));
    await deleteTables(row, plan, names, vaults, profile).catch(allowDone);
  } finally {
    records.close();
  }
}

/** Another tab has performed the step. */
export function allowDone(thrown: unknown): void {
  if ((thrown as RemudaError | null)?.code !== "client/signed-out") throw thrown;
}

async function deleteDocuments(row: SessionRow, plan: Plan, stores: UserStore[], profile: Profile): Promise<void> {
  const documents = documentDatabase(profile);
  const { IDBKeyRange } = profile;
  const refuse = (thrown: unknown): never => {
    throw RemudaError.client("client/document-store", String(thrown), thrown);
  };
  const unclaimed = IDBKeyRange.bound([UNCLAIMED], [UNCLAIMED, []]);
  const keys = await documents.transact("readonly", (store) => store.getAllKeys(unclaimed)).catch(refuse);
  const early = earlyEdits(keys.result as string[][], plan.typists);
  const rescued = [...early.rescued, ...stores.flatMap(({ id }) => rescuedIds(id))];
  // localStorage has no transactions. Its edits are listed before this check, so none belongs to a later session.
  const now = rescued.length > 0 ? (await readSessions(profile)).find(({ key }) => key === row.key) : undefined;
  if ((now ?? row).id === row.id) rescued.forEach(removeRescued);
  const work = (store: IDBObjectStore): void => {
    for (const { id } of stores) store.delete(IDBKeyRange.bound([id], [`${id}\uffff`]));
    for (const key of early.rows) store.delete(key);
  };
  await documents
    .transact("readwrite", work, { ends: [row.id] })
    .catch((thrown: unknown) => thrown instanceof SessionEnded || refuse(thrown));
}

/** The last step. It opens the user's next session. */
async function deleteTables(
  { key, id }: SessionRow,
  { request, database, user, spared, entries }: Plan,
  names: string[],
  vaults: string[],
  profile: Profile,
): Promise<void> {
  const storeOf = (name: string): UserStore => new UserStore({ database, user: name }, profile);
  const partitions = partitionsOf(storeOf(user));
  const work = (store: IDBObjectStore, _: IDBDatabase, isFull: boolean): void => {
    for (const name of names) {
      const all = storeOf(name).table().entry("");
      store.delete(profile.IDBKeyRange.bound(all, `${all}\uffff`));
      store.delete(partitions.entry(name.slice(user.length)));
    }
    for (const entry of [...vaults, ...entries]) store.delete(entry);
    for (const partition of spared.filter(Boolean))
      store.put({ version: 1, isOfPerson: true }, partitions.entry(partition));
    if (isFull) store.delete(key);
    else store.put({ version: 1, key, id: crypto.randomUUID(), after: request } satisfies SessionRow, key);
  };
  await transactKeys(VAULTS, profile, "readwrite", work, { ends: [`${id}/finished`] });
}
