/// <reference types="node" />
/** The client in Node.js, for the `remuda` command: everything in one thread, and nothing kept. */
import { readFile } from "node:fs/promises";
import { workerEnvironment } from "./cbqs/environment.js";
import { Remuda } from "./cbqs/remuda.js";
import { streamService } from "./cbqs/service.js";
import type { ConnectOptions } from "./cbqs/types.js";
import { Host, currentOrigin } from "./runtime/host.js";
import type { WorkerLike } from "./runtime/supervisor.js";

/** Connects with the database in memory: every start begins with what the provider serves first. Throws as `connect` of `remuda`. */
export async function connectInMemory(options: Omit<ConnectOptions, "storage" | "keyStream" | "worker">): Promise<Remuda> {
  const wasm = async () => WebAssembly.compile(await readFile(new URL("../generated/client/remuda_client_bg.wasm", import.meta.url)));
  const remuda = new Remuda(inThisThread, { ...options, storage: "memory" }, wasm);
  await remuda.open();
  return remuda;
}

/** What a page has in a worker. */
function inThisThread(): WorkerLike {
  let isOver = false;
  const worker: WorkerLike = {
    onmessage: null,
    onerror: null,
    postMessage: (message) => queueMicrotask(() => isOver || host.receive(message)),
    terminate: () => (isOver = true),
  };
  // A task for each message, as between threads: a reply is handled completely before the next event.
  const host = new Host(streamService(workerEnvironment), currentOrigin(), (data) => setImmediate(() => isOver || worker.onmessage?.({ data })));
  return worker;
}
