/** A worker that starts while the page still waits for its options. */
import type { WorkerLike } from "./supervisor.js";

/** `take` gives the spare worker, or else a new one. Its caller sets `onmessage` at once. */
export type SpareWorker = [prepare: () => void, take: () => WorkerLike, discard: () => void];

/** A spare worker that fails to load is discarded. `take` then starts another one, whose failure is reported. */
export function spareWorker(start: () => WorkerLike): SpareWorker {
  let spare: WorkerLike | null = null;
  let missed: Parameters<NonNullable<WorkerLike["onmessage"]>>[0][] = [];
  const discard = (): void => {
    spare?.terminate();
    spare = null;
    missed = [];
  };
  const prepare = (): void => {
    spare ??= start();
    spare.onmessage = (event) => missed.push(event);
    spare.onerror = discard;
  };
  const take = (): WorkerLike => {
    const worker = spare ?? start();
    spare = null;
    for (const event of missed.splice(0)) queueMicrotask(() => worker.onmessage?.(event));
    return worker;
  };
  return [prepare, take, discard];
}
