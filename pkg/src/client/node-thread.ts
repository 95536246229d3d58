/// <reference types="node" />
/** The worker thread of Node clients. Each port that it receives is one client. */
import type { Socket } from "node:net";
import type { MessagePort } from "node:worker_threads";
import { parentPort, workerData } from "node:worker_threads";
import { WebSocket } from "ws";
import * as feedsGlue from "../../generated/feeds/remuda_feeds.js";
import { MAX_WIRE_FRAME_BYTES } from "../cbqs/limits.js";
import type { WorkerOptions } from "../cbqs/options.js";
import type { Environment } from "../cbqs/worker/environment.js";
import { workerEnvironment } from "../cbqs/worker/environment.js";
import { StreamService, streamService } from "../cbqs/worker/service.js";
import { RemudaError } from "../common/error.js";
import { feedsService } from "../feeds/service.js";
import { keepRequestsAbortable } from "../node/fetch.js";
import { httpFetch, mayFetchBeConfigured } from "../node/http-fetch.js";
import { hasPlainProxy, trustCertificates, tunnellingAgent } from "../node/network-settings.js";
import { CAN_SIGN_INLINE, signInline } from "../node/sign.js";
import type { ToThread } from "../node/spawn.js";
import type { Location } from "../node/storage/sqlite.js";
import { onThaw } from "../node/thaw.js";
import { currentOrigin, Host } from "../runtime/host.js";
import type { Service, ServiceContext } from "../runtime/service.js";
import { ThreadStorage } from "./thread-storage.js";

/** Node 20 has no WebSocket of its own. */
class BoundedWebSocket extends WebSocket {
  #socket: Socket | undefined;

  constructor(url: string) {
    super(url, {
      maxPayload: MAX_WIRE_FRAME_BYTES,
      perMessageDeflate: false,
      agent: url.startsWith("wss:") ? tunnellingAgent() : undefined,
    });
    this.once("upgrade", ({ socket }) => {
      this.#socket = socket;
    });
  }

  /** The messages of one turn of the event loop share a write. */
  override send(message: Uint8Array | string): void {
    const socket = this.#socket;
    if (socket?.writableCorked === 0) {
      socket.cork();
      setImmediate(() => socket.uncork());
    }
    super.send(message);
  }
}

/** Only Node's own WebSocket tunnels a `ws:` URL through a proxy. Such a URL is on this machine. */
function openSocket(Own: typeof globalThis.WebSocket, url: string): object {
  return url.startsWith("ws:") ? new Own(url) : new BoundedWebSocket(url);
}

function webSocketClass(): object {
  if (!hasPlainProxy()) return BoundedWebSocket;
  return new Proxy(globalThis.WebSocket, { construct: (Own, [url]) => openSocket(Own, url) });
}

Object.assign(globalThis, { WebSocket: webSocketClass() });
if (mayFetchBeConfigured()) keepRequestsAbortable();
else globalThis.fetch = httpFetch;

const sign: Environment["sign"] = CAN_SIGN_INLINE ? signInline : workerEnvironment.sign;
const storage = workerData ? new ThreadStorage(workerData as Location) : null;

// Two loads at once would make two instances behind one set of bindings, so they take turns.
let loaded: Promise<unknown> = Promise.resolve();

function inTurn<T>(load: () => Promise<T>, closed: Promise<void>): Promise<T> {
  const loading = loaded.then(load);
  loaded = Promise.allSettled([loaded, Promise.race([loading, closed])]);
  return loading;
}

async function loadFeeds(module: WebAssembly.Module): Promise<typeof feedsGlue> {
  feedsGlue.initSync({ module });
  return feedsGlue;
}

function serve(port: MessagePort, feeds: WebAssembly.Module | undefined): void {
  const closed = new Promise<void>((resolve) => port.once("close", resolve));
  const openService = feeds
    ? feedsService(() => loadFeeds(feeds))
    : streamService({
        ...workerEnvironment,
        sign,
        load: (context) => inTurn(() => workerEnvironment.load(context), closed),
      });
  const open = async (options: WorkerOptions, context: ServiceContext): Promise<Service> => {
    const service = await openService(options as never, context);
    // A browser ends a broken client with its worker. This thread lives on.
    void closed.then(() => service.close());
    if (service instanceof StreamService) await storage?.deduplicate(service, options);
    return service;
  };
  const origin = storage?.origin(closed) ?? currentOrigin();
  const host = new Host(open, origin, (message) => port.postMessage(message), setImmediate);
  port.on("message", (message) => host.receive(message));
  // The network may have dropped the connections of a frozen process without a reset.
  void closed.then(onThaw(() => host.receive({ type: "online", isChanged: true })));
  void closed.then(() => host.abandon(RemudaError.client("client/closed")));
}

parentPort?.on("message", async (message: ToThread) => {
  if (message !== "stop") {
    trustCertificates(message.certificates);
    return serve(message.port, message.feeds);
  }
  await storage?.close();
  // In a worker this ends only the thread.
  process.exit();
});
