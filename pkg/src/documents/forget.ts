/** Deletes stored documents: those that the owner has deleted, or all of a deleted stream. */

import type { Row, RowStore } from "./row-store.js";
import type { Change } from "./table.js";

const MARK: Row & { version: 1 } = { version: 1, id: "", kind: "erased", bytes: new Uint8Array() };

/** With `lanes`, it also marks them as erased, so that no document stores them again. Without, it deletes all rows. */
export async function removeDocuments({ table, owner }: RowStore, lanes?: ReadonlySet<string>): Promise<void> {
  const keys = (await table.keys([owner])).filter(([, , lane = ""]) => lanes?.has(lane) ?? true);
  const marks = [...(lanes ?? [])].map((lane): Change => [[owner, MARK.kind, lane, MARK.id], MARK]);
  await table.write([...keys.map((key): Change => [key, undefined]), ...marks]);
}
