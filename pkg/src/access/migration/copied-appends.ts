/** Release 0.6.0 copied appends to a successor's outbox, and did not always delete the originals. */

import type { Remuda } from "../../cbqs/remuda.js";
import type { OutboxEntry } from "../../cbqs/types.js";
import type { FormerAnswer } from "../types.js";

/** Says whether the successor has, or has sent, a copy of an earlier stream's entry. `newLane` is its lane there. */
export type IsCopied = (entry: OutboxEntry, newLane: string) => Promise<boolean>;

/** The originals can be deleted only by the transaction that takes the outbox over, so this step runs with it. */
export async function findCopies(remuda: Remuda, { movedAppends = [] }: FormerAnswer): Promise<IsCopied> {
  const queued = new Set<string>();
  for await (const { lane, messageId, state } of remuda.outbox()) if (state !== "failed") queued.add(lane + messageId);
  return async ({ lane, messageId }, newLane) =>
    movedAppends.includes(lane + messageId) || queued.has((await remuda.lane(newLane)) + messageId);
}
