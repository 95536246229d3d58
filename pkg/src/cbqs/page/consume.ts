/** The handler form of a consumer group. */

import type { Abortable } from "../../common/abort.js";
import { ceilingMs } from "../../common/backoff.js";
import type { GroupName } from "../group-types.js";
import type { Delivery } from "./group.js";
import type { Remuda } from "./remuda.js";

/** The options of `Remuda.consume`. */
export interface ConsumeOptions extends GroupName, Abortable {
  /** How many handlers run at a time, from 1 to 1,024. Default 1. */
  concurrency?: number;
  /** Receives each error of a handler, and each refused decision. The default logs it to the console. */
  onError?(error: unknown, delivery: Delivery): void;
}

const RETRIES = { firstMs: 1_000, longestMs: 300_000 };

/** Runs `length` loops over a group. It ends only after all of them have. */
export async function consume(
  remuda: Remuda,
  { lane, group, signal, onError = (error) => console.error(error) }: ConsumeOptions,
  handler: (delivery: Delivery) => unknown,
  length: number,
): Promise<void> {
  const loops = Array.from({ length }, async () => {
    for await (const delivery of remuda.group({ lane, group, ...(signal && { signal }) }))
      await handle(delivery, handler, (ms) => remuda.wait(ms), onError);
  });
  await Promise.allSettled(loops);
  await Promise.all(loops);
}

/** Runs one handler, extends its lease meanwhile, and settles the lease unless the handler did. */
async function handle(
  delivery: Delivery,
  handler: (delivery: Delivery) => unknown,
  wait: (ms: number) => Promise<void>,
  onError: (error: unknown, delivery: Delivery) => void,
): Promise<void> {
  const { signal, leaseMs, record } = delivery;
  let isRunning = true;
  // An ended lease shows in the delivery's signal, and a handler may have made its own decision.
  const report = (thrown: unknown): void => {
    if (!signal.aborted && !(thrown as { code?: string } | null)?.code?.startsWith?.("group/"))
      onError(thrown, delivery);
  };
  const keepLease = async (): Promise<void> => {
    // Extending after a third of the lease leaves time for a late timer and a slow network.
    for (await wait(leaseMs / 3); isRunning && !signal.aborted; await wait(leaseMs / 3)) {
      delivery.extension = delivery.extend(BigInt(leaseMs)).catch(report);
      await delivery.extension;
    }
  };
  keepLease().catch(report);
  let retryMs = 0;
  try {
    await handler(delivery);
  } catch (thrown) {
    retryMs = ceilingMs(record.attempt - 1, RETRIES);
    onError(thrown, delivery);
  } finally {
    isRunning = false;
  }
  if (!signal.aborted) await (retryMs ? delivery.nack(BigInt(retryMs)) : delivery.ack()).catch(report);
}
