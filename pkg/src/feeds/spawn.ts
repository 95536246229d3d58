import type { WorkerLike } from "../runtime/supervisor.js";
import { requireBrowser } from "../runtime/supervisor.js";

/** Starts the worker of a feed, subscriber or publisher. */
export function spawnWorker(): WorkerLike {
  requireBrowser();
  return new Worker(new URL("./worker.js", import.meta.url), { type: "module" }) as WorkerLike;
}
