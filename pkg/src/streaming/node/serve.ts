/// <reference types="node" />
/** Runs a topics service in the application's worker thread, with the globals that a browser's worker has. */
import { parentPort } from "node:worker_threads";
import { RemudaError } from "../../common/error.js";
import { keepRequestsAbortable } from "../../node/fetch.js";
import { installGlobally, SqliteFactory } from "../../node/storage/factory.js";
import { ThreadLocks } from "../../node/storage/locks.js";
import type { Location } from "../../node/storage/sqlite.js";
import { onThaw } from "../../node/thaw.js";
import { Host } from "../../runtime/host.js";
import type { Channel } from "../../runtime/leader.js";
import type { FromWorker, OpenService } from "../../runtime/service.js";
import type { ToThread } from "./threads.js";

export function serveInThread(open: OpenService): void {
  const port = parentPort;
  if (!port) throw RemudaError.client("client/no-worker", "call this in a Worker of node:worker_threads");
  keepRequestsAbortable();
  const locks = new ThreadLocks();
  const navigator = globalThis.navigator ?? {};
  // The application's own code in this thread may use the other members.
  Object.defineProperty(globalThis, "navigator", {
    value: Object.defineProperty(navigator, "locks", { value: locks }),
  });
  // Node shares channels among all threads, but this client has no other tabs.
  const channel = (): Channel => new BroadcastChannel(crypto.randomUUID()) as Channel;
  const origin = { locks: locks.until(new Promise(() => undefined)), channel };
  const host = new Host(open, origin, (message) => port.postMessage(message));
  onThaw(() => host.receive({ type: "online", isChanged: true }));
  // A panic in a wasm task rejects no promise of ours.
  process.on("uncaughtException", (thrown) => host.report(thrown));
  process.on("unhandledRejection", (thrown) => host.report(thrown));

  let files: SqliteFactory | null = null;
  port.on("message", (message: ToThread) => {
    if (Array.isArray(message)) host.receive(message);
    else if (message.type === "start") files = message.location && installFiles(message.location);
    else if (message.type === "stop") void stop(host, files);
    else host.receive(message);
  });
  port.postMessage({ type: "listening" } satisfies FromWorker);
}

function installFiles(location: Location): SqliteFactory {
  const files = new SqliteFactory(location);
  installGlobally(files);
  Object.assign(globalThis, { needsExtractableKeys: true });
  return files;
}

async function stop(host: Host, files: SqliteFactory | null): Promise<void> {
  host.abandon(RemudaError.client("client/closed"));
  await files?.idle();
  files?.closeFiles();
  // In a worker this ends only the thread.
  process.exit();
}
