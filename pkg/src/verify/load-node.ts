/// <reference types="node" />
/** Loads the verifier in Node.js, whose `fetch` reads no files. */
import { readFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import init, * as glue from "../../generated/verifier/remuda_verifier.js";
import { lazily, type Use } from "../common/lazy.js";
import { accelerate } from "../common/simd.js";
import { packagePath } from "../node/files.js";
import type { Verifier } from "./audit-glue.js";
import type { Threads } from "./worker-pool.js";

const spawn: Threads["spawn"] = (onResults, onError) =>
  new Worker(packagePath("dist/verify/thread.js"), { execArgv: [] }).on("message", onResults).on("error", onError);

export const withVerifier: Use<Verifier> = lazily(async () => {
  const module = await WebAssembly.compile(
    await readFile(new URL("../../generated/verifier/remuda_verifier_bg.wasm", import.meta.url)),
  );
  await init({ module_or_path: module });
  await accelerate(glue.useKernels);
  return { ...glue, threads: { module, spawn, cores: availableParallelism() } };
});
