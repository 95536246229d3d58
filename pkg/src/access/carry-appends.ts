/** Moves the unsent appends of an earlier stream into the outbox of its successor. */
import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { userPrefix, withVaultStore } from "../keys/member-vault.js";

const DEFAULT_LANE = "0".repeat(64);

/**
 * Keeps their order and message ids. `successorOf` gives the new id of a lane without a name, if that is known.
 * Returns how many appends stay behind.
 */
export async function carryAppends(
  old: Remuda,
  remuda: Remuda,
  successorOf: (lane: string) => string | undefined,
): Promise<number> {
  const { database, user, streamId } = old.setup.options;
  const names = new Map([[DEFAULT_LANE, DEFAULT_LANE]]);
  const prefix = `${userPrefix(database, user)}lane:${streamId}:`;
  for (const name of await withVaultStore((store) => store.names(prefix), old.setup.profile))
    names.set(await old.lane(name), name);
  // An interrupted run may have queued some already.
  const queued = new Set<string>();
  for await (const { messageId } of remuda.outbox()) queued.add(messageId);
  let left = 0;
  for (const { entry, lane: oldLane, payload, messageId, expiresAtMs } of await unsentAppends(old)) {
    const lane = names.get(oldLane) ?? successorOf(oldLane);
    if (!lane || !payload) {
      left += 1;
      continue;
    }
    if (!queued.has(messageId)) await remuda.append({ lane, payload, messageId, expiresAtMs });
    await old.dismiss(entry);
  }
  return left;
}

/** An append that failed for a reason of its own was reported to its author, and is not sent again. */
export async function unsentAppends(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) {
    const isRefused = entry.failure && !/^provider\/(stream-|authorization-|encryption-)/.test(entry.failure.code);
    if (entry.state !== "durable" && !isRefused) entries.push(entry);
  }
  return entries;
}
