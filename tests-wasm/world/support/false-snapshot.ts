/** A snapshot that any writer may publish, whatever its lane holds. */
import type { Remuda } from "remuda";
import { pack } from "../../../pkg/src/documents/content.js";
import { type Entry, encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { markEntries, readPoint } from "../../../pkg/src/documents/proof-mark.js";

/** Publishes a document at the stream's head, by default an empty one. With `provenThrough`, its mark names that point. */
export async function publishSnapshot(
  { worker }: Remuda,
  lane: string,
  provenThrough?: string,
  update: Uint8Array = Uint8Array.of(0, 0),
): Promise<void> {
  const unproven = provenThrough === undefined ? null : { after: readPoint(provenThrough) };
  const entries: Entry[] = [[encode(UPDATE, [], update), 0], ...markEntries({ unproven, isUnprovable: false })];
  const { checkpoint, generation } = await worker.call("heads", [{ lanes: [] }]);
  const file = await worker.call("sealSnapshot", [lane, checkpoint.receipt, pack(entries), generation]);
  await worker.call("putSnapshot", [lane, file]);
}
