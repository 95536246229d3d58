/**
 * Records in a document that it keeps deleted content (`gc: false`). The mark is one empty struct of a reserved client.
 * It belongs to no shared type, and every snapshot, stored row and copy of the document carries it.
 */
import * as Y from "yjs";

export { isMarked, MARK_CLIENT } from "../documents/update-rules.js";

/** An update with one struct of `client`, at clock 0, of the kind GC and the length 1. It deletes nothing. */
export function markOf(client: number): Uint8Array {
  const encoder = new Y.UpdateEncoderV1();
  for (const number of [1, 1, client, 0, 0, 1, 0]) encoder.writeLen(number);
  return encoder.toUint8Array();
}

/** Whether the whole state of a document shows that it was written with `gc: false`. Earlier releases set no mark. */
export function hasDeletedContent(state: Uint8Array): boolean {
  const { structs, ds } = Y.decodeUpdate(state);
  return structs.some(
    (struct) => struct instanceof Y.Item && !(struct.content instanceof Y.ContentDeleted) && Y.isDeleted(ds, struct.id),
  );
}
