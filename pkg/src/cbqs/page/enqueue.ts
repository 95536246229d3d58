/** Stores an append across the end of a worker. */
import { toId } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { restartsWorker } from "../../common/failure.js";
import { datedId } from "../../common/message-id.js";
import type { Supervisor } from "../../runtime/supervisor.js";
import type { Enqueued } from "../events.js";
import type { AppendRecord } from "../types.js";
import type { StreamMethods } from "../worker/methods.js";

const MAX_RETRIES = 2;

/** The page chooses the message id. The next worker can then see whether the record was stored, and never stores it twice. */
export async function enqueue(
  worker: Supervisor<StreamMethods>,
  given: AppendRecord,
  nowMs: number,
  signal?: AbortSignal,
): Promise<Enqueued> {
  const messageId = toId(given.messageId ?? datedId(nowMs), "messageId");
  for (let retries = 0; ; retries++) {
    try {
      return await worker.call("append", [{ ...given, messageId }, retries > 0], signal);
    } catch (thrown) {
      if (retries === MAX_RETRIES || !restartsWorker(RemudaError.from(thrown))) throw thrown;
    }
  }
}
