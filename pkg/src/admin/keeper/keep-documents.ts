import type { Remuda } from "../../cbqs/page/remuda.js";
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { inParallel } from "../../common/scheduling.js";
import { Hub } from "../../yjs/hub.js";
import { REFUSED_MS } from "../../yjs/publisher.js";

/** Options of `keepDocuments`: the interval between rounds in milliseconds, and callbacks for their results. */
export interface KeeperOptions extends Abortable {
  /** The time between two rounds. Default 10,000. */
  intervalMs?: number;
  /** Called when a document's snapshot is up to date again. */
  onSnapshot?(lane: string): void;
  /** Called when a document or a whole round fails. The next round retries, or one ten minutes later if a snapshot was refused. Default: the client's `failure` event. */
  onError?(error: RemudaError, lane: string | null): void;
}

/**
 * Publishes snapshots for absent authors, for all documents that the grant covers. It needs APPEND, CONSUME and REPLAY.
 * Resolves when `signal` is aborted or the client is closed. Rejects if the client halts or the grant lacks APPEND.
 */
export async function keepDocuments(remuda: Remuda, options: KeeperOptions = {}): Promise<void> {
  const hub = Hub.of(remuda);
  const { signal, intervalMs = 10_000, onSnapshot, onError = (error) => hub.report(error) } = options;
  if (!(intervalMs >= 1 && intervalMs < 2 ** 31)) throw invalid("intervalMs", "from 1 to 2^31 - 1", intervalMs);
  const isOver = (): unknown => signal?.aborted || remuda.ended;
  /** When the snapshot of a lane was last refused. A refusal is reported once. */
  const refused = new Map<string, number>();
  const keep = async ({ lane }: { lane: string }): Promise<void> => {
    if (isOver() || !hub.isOpen || performance.now() < (refused.get(lane) ?? -Infinity) + REFUSED_MS) return;
    const error = await hub.complete(lane);
    if (isOver()) return;
    const wasRefused = refused.delete(lane);
    if (error?.code === "client/snapshot-refused") refused.set(lane, performance.now());
    if (wasRefused && refused.has(lane)) return;
    if (error) onError(error, lane);
    else if (hub.isOpen) onSnapshot?.(lane);
  };
  const round = async (): Promise<void> => {
    if (!(await hub.archive.permissions()).canAppend)
      throw new RemudaError({ code: "provider/verb-denied", remedy: "fix-request", meaning: "A keeper needs APPEND." });
    await inParallel((await hub.archive.dueLanes()).lanes, keep);
  };
  for (let dueMs = 0; !isOver(); await new Promise((resolve) => setTimeout(resolve, Math.min(intervalMs, 250)))) {
    if (!hub.isOpen || performance.now() < dueMs) continue;
    await abortable(options, round).catch((thrown: unknown) => {
      const error = RemudaError.from(thrown);
      if (error.code === "provider/verb-denied") throw error;
      if (!isOver()) onError(error, null);
    });
    dueMs = performance.now() + intervalMs;
  }
  if (remuda.status.halted) throw remuda.ended;
}
