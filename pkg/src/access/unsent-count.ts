/** Counts the work that a user would lose by signing out. */

import { isOwnEdit } from "../documents/database.js";
import { laneOfRescued } from "../documents/rescued-edits.js";
import type { Row } from "../documents/row-store.js";
import { documentTableOf } from "../documents/table.js";
import { earlyEdits, rescuedIds, type Typists } from "../keys/document-rows.js";
import { erasureRequestsOf, type UserStore } from "../keys/user-store.js";

/** What a user has stored on this device, and no provider has confirmed. */
export interface UnsentCounts {
  /** Appends that wait, or have failed and were not dismissed, requests to erase a message, and the queued sends of topics. */
  appends: number;
  /** Documents with such edits. */
  documents: number;
  /** Files that wait in a `fileQueue`. */
  files: number;
}

/** Gives the lane of each unsent entry in a user's outboxes. A topic's send has an empty one. */
export type UnsentLanes = (user: string) => Promise<string[]>;

export interface Account {
  typists: Typists;
  store: UserStore;
  /** The names whose outboxes a sign-out deletes. */
  names: string[];
}

export async function countWork(account: Account, unsentLanes: UnsentLanes): Promise<UnsentCounts> {
  const { typists, store, names } = account;
  const table = documentTableOf(store.profile);
  const keys = await table.keys([]);
  const documentLanes = new Set<string>();
  const ownKeys = keys.filter(([owner]) => owner?.startsWith(store.id));
  // An early edit stays under its document's name while its copy is held under the lane. Its key ends with that copy's id.
  const ids = new Set(ownKeys.map(([, , , id]) => id));
  const uncopied = keys.filter(([, , , id]) => !ids.has(id?.split(" ").at(-1)));
  const edited = new Set<string>(earlyEdits(uncopied, typists).names);
  let appends = (await erasureRequestsOf(store).names()).length;
  let files = 0;
  for (const key of ownKeys) {
    const [owner, kind, lane = ""] = key;
    // Release 0.6.0 stored held appends here.
    if (kind === "append") appends += 1;
    if (kind === "state") documentLanes.add(lane);
    if (kind !== "edit" && kind !== "disputed") continue;
    if (owner === `${store.id}files`) files += 1;
    else if (!edited.has(lane) && (await table.values<Row>(key)).some(isOwnEdit)) edited.add(lane);
  }
  for (const key of rescuedIds(store.id)) edited.add(laneOfRescued(key));
  for (const name of names) {
    const lanes = await unsentLanes(name);
    // A document copies its offline edits to the outbox.
    appends += lanes.filter((lane) => !edited.has(lane) && !documentLanes.has(lane)).length;
  }
  return { appends, documents: edited.size, files };
}
