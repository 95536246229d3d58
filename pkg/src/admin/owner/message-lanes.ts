/** Tells a lane of messages from a document, so that a call for documents never erases or rewrites a chat. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Lane } from "../../cbqs/types.js";
import { isName } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { decode } from "../../documents/message.js";
import { readHeads } from "../provider/heads.js";
import { findRecords } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

export function laneOfMessages(lane: string): RemudaError {
  return new RemudaError({
    code: "admin/no-document",
    remedy: "fix-request",
    meaning: "This is a lane of messages, not a document, so nothing was changed. Use `erase` for its messages.",
    details: JSON.stringify(lane),
  });
}

/** Whether the stream has a lane that `append` or `messages` made of this name. */
export async function hasNamedLane(remuda: Remuda, name: string): Promise<boolean> {
  if (!isName(name)) return false;
  const wanted = await remuda.lane(name);
  for await (const { lane } of remuda.lanes()) if (lane === wanted) return true;
  return false;
}

/** Any lane that a reader has opened as a document is one, whatever a member has appended to it. */
export async function isLaneOfMessages(owner: Owner, remuda: Remuda, { lane, metadataHash }: Lane): Promise<boolean> {
  const [head] = await readHeads(owner.chain, owner.directory.address, [[owner.streamId, lane]]);
  if (head?.isDocument) return false;
  // A named lane carries its nonce as its metadata hash.
  if ((await remuda.laneId(metadataHash)) === lane) return true;
  const [last] = await findRecords(owner, head?.last ? [head.last.place] : []);
  return Boolean(last?.content && !last.isDocument && !decode(last.content));
}
