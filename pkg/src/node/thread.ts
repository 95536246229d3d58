/// <reference types="node" />
/** The worker thread of Node clients. Each port that it receives is one client. */
import type { MessagePort } from "node:worker_threads";
import { parentPort } from "node:worker_threads";
import { WebSocket } from "ws";
import type { Environment } from "../cbqs/environment.js";
import { workerEnvironment } from "../cbqs/environment.js";
import { MAX_WIRE_FRAME_BYTES } from "../cbqs/limits.js";
import { streamService } from "../cbqs/service.js";
import { RemudaError } from "../common/error.js";
import { currentOrigin, Host } from "../runtime/host.js";

/** Node 20 has no WebSocket of its own. */
class BoundedWebSocket extends WebSocket {
  constructor(url: string) {
    super(url, { maxPayload: MAX_WIRE_FRAME_BYTES, perMessageDeflate: false });
  }
}
Object.assign(globalThis, { WebSocket: BoundedWebSocket });

// Two loads at once would make two instances behind one set of bindings, so they take turns.
let loaded: Promise<unknown> = Promise.resolve();

parentPort?.on("message", (port: MessagePort) => {
  const closed = new Promise<void>((resolve) => port.once("close", resolve));
  const load: Environment["load"] = (context) => {
    const loading = loaded.then(() => workerEnvironment.load(context));
    loaded = Promise.allSettled([loaded, Promise.race([loading, closed])]);
    return loading;
  };
  const host = new Host(streamService({ ...workerEnvironment, load }), currentOrigin(), (message) =>
    port.postMessage(message),
  );
  port.on("message", (message) => host.receive(message));
  void closed.then(() => host.halt(RemudaError.client("client/closed")));
});
