/// <reference types="node" />
/** The workers of an audit, in Node. */
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { installedPath, packagePath } from "../../node/files.js";
import type { Threads } from "../../verify/worker-pool.js";

const THREAD = "dist/verify/thread.js";

/** A bundled server lacks the thread's file, so it audits on its own thread. */
export const cores = (): number => (installedPath(THREAD) ? availableParallelism() : 0);

export const spawn: Threads["spawn"] = (onResults, onError) =>
  new Worker(packagePath(THREAD), { execArgv: [] }).on("message", onResults).on("error", onError);
