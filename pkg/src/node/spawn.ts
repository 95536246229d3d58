/// <reference types="node" />
/** Runs all clients of a process in one worker thread, out of reach of a test runner's fake timers and DOM globals. */
import { MessageChannel, Worker } from "node:worker_threads";
import type { WorkerLike } from "../runtime/supervisor.js";
import { installedPath } from "./files.js";

let thread: Promise<Worker> | undefined;
const clients = new Set<WorkerLike>();

function fail(error: Error): void {
  thread = undefined;
  for (const client of [...clients]) client.onerror?.(error);
}

async function startThread(): Promise<Worker> {
  const path = installedPath("dist/node/thread.js");
  const source = path ?? (await import("../../generated/inline/node.js")).THREAD;
  // Flags such as `--input-type` would stop the thread from loading its file.
  const started = new Worker(source, { execArgv: [], eval: !path });
  started.on("error", fail);
  // Only an open client's port keeps the process alive.
  started.unref();
  return started;
}

export function spawn(): WorkerLike {
  const { port1, port2 } = new MessageChannel();
  const client: WorkerLike = {
    onmessage: null,
    onerror: null,
    postMessage: (message) => port1.postMessage(message),
    terminate() {
      clients.delete(client);
      port1.close();
    },
  };
  port1.on("message", (data) => client.onmessage?.({ data }));
  clients.add(client);
  thread ??= startThread();
  thread.then((started) => started.postMessage(port2, [port2])).catch(fail);
  return client;
}
