/** Deletes stored documents: those that the owner has deleted, or all of a deleted stream. */

import { removeRescued, rescuedIds } from "../keys/document-rows.js";
import { isOwnEdit } from "./database.js";
import { laneOfRescued } from "./rescued-edits.js";
import type { Row, RowStore } from "./row-store.js";
import type { Change, RowKey } from "./table.js";

/** What a device stores of some documents. */
export interface Remains {
  /** The lanes with edits of this user that no provider has confirmed. */
  editedLanes: Set<string>;
  remove(): Promise<void>;
}

const MARK: Row & { version: 1 } = { version: 1, id: "", kind: "erased", bytes: new Uint8Array() };

/** With `lanes`, `remove` also marks them as erased, so that no document stores them again. Without, it is about all rows. */
export async function findRemains({ table, owner }: RowStore, lanes?: ReadonlySet<string>): Promise<Remains> {
  const isMeant = (lane = ""): boolean => lanes?.has(lane) ?? true;
  const keys = (await table.keys([owner])).filter(([, , lane]) => isMeant(lane));
  const rescued = rescuedIds(owner).filter((id) => isMeant(laneOfRescued(id)));
  const editedLanes = new Set(rescued.map(laneOfRescued));
  for (const key of keys) {
    const [, kind, lane = ""] = key;
    const mayBeOwn = (kind === "edit" || kind === "disputed") && !editedLanes.has(lane);
    if (mayBeOwn && (await table.values<Row>(key)).some(isOwnEdit)) editedLanes.add(lane);
  }
  const deletion = (key: RowKey): Change => [key, undefined];
  const marks = [...(lanes ?? [])].map((lane): Change => [[owner, MARK.kind, lane, MARK.id], MARK]);
  return {
    editedLanes,
    async remove() {
      for (const id of rescued) removeRescued(id);
      await table.write([...keys.map(deletion), ...marks]);
    },
  };
}
