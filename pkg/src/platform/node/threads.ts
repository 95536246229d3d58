/// <reference types="node" />
/** The workers of an audit, in Node. */
import { Worker } from "node:worker_threads";
import { packagePath } from "../../node/files.js";
import type { Threads } from "../../verify/worker-pool.js";

export { availableParallelism as cores } from "node:os";

export const spawn: Threads["spawn"] = (onResults, onError) =>
  new Worker(packagePath("dist/verify/thread.js"), { execArgv: [] }).on("message", onResults).on("error", onError);
