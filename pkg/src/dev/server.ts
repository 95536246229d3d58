/// <reference types="node" />
/** Puts the WebAssembly provider behind Node's HTTP and WebSocket servers. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { WebSocket } from "ws";
import { WebSocketServer } from "ws";
import init, { Provider } from "../../generated/testing/remuda_testing.js";
import { MAX_WIRE_FRAME_BYTES } from "../cbqs/limits.js";
import { isLoopback, jsonObject } from "../common/http.js";
import { readWasm } from "../node/files.js";
import { DataFolder } from "./data-folder.js";
import { pages } from "./pages.js";

/** The largest snapshot with its proof. The provider applies each route's own limit. */
const MAX_SNAPSHOT_BYTES = 66 << 20;
/** The largest body of any other route: a blob. */
const MAX_BODY_BYTES = 16 << 20;

export interface DevOptions {
  /** As in a URL: an IPv6 address has brackets. */
  hostname: string;
  port: number;
  data: string;
  pages: string | undefined;
  /** Further arguments of `remuda-dev-provider serve`. */
  arguments: string[];
}

export interface DevServer {
  url: string;
  class: string;
  isEncrypted: boolean;
  /** Resolves when every record is durable. */
  stop(): Promise<void>;
}

export async function startDevServer(options: DevOptions): Promise<DevServer> {
  const { hostname, port } = options;
  await init({ module_or_path: await readWasm("testing") });
  const server = createServer().listen(port, hostname.replace(/[[\]]/g, ""));
  await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
    throw error.code === "EADDRINUSE"
      ? new Error(`Port ${port} is in use. Stop the other program, or pass --port.`)
      : error;
  });
  const host = `${hostname}:${(server.address() as AddressInfo).port}`;
  let provider: Provider;
  try {
    provider = new Provider(host, options.arguments, new DataFolder(options.data));
  } catch (thrown) {
    server.close();
    throw thrown;
  }
  const servePage = pages(options.pages);
  server.on("request", (request, response) => {
    // Another name that resolves to this machine would let a remote site read local files.
    if (isLoopback(hostname) && !isLoopback(request.headers.host?.replace(/:\d+$/, "") ?? "")) {
      return refuse(response, 403, "host-denied", "Use localhost or 127.0.0.1 to reach remuda dev.");
    }
    servePage(request, response, () =>
      answer(provider, request, response).catch((thrown: unknown) => refuse(response, 500, "failed", String(thrown))),
    );
  });
  new WebSocketServer({ server, maxPayload: MAX_WIRE_FRAME_BYTES }).on("connection", (socket, request) =>
    bridge(provider, socket, request),
  );
  const info = jsonObject((await provider.answer("GET", "/demo/info", [], new Uint8Array())).body);
  return {
    url: `http://${host}`,
    class: String(info?.class),
    isEncrypted: Boolean(info?.keyStreamId),
    stop: () => provider.stop(),
  };
}

function refuse(response: ServerResponse, status: number, code: string, message: string): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ code, message }));
}

async function answer(provider: Provider, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method = "GET", url = "/", rawHeaders } = request;
  const maxBytes = url.startsWith("/snapshots/") ? MAX_SNAPSHOT_BYTES : MAX_BODY_BYTES;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request) {
    length += chunk.length;
    if (length <= maxBytes) chunks.push(chunk);
  }
  if (length > maxBytes) return refuse(response, 413, "too-large", `The body exceeds ${maxBytes} bytes.`);
  const answered = await provider.answer(method, url, rawHeaders, Buffer.concat(chunks));
  if (!answered) return refuse(response, 503, "stopping", "The provider is stopping.");
  response.writeHead(answered.status, answered.headers).end(answered.body);
  answered.free();
}

function bridge(provider: Provider, socket: WebSocket, { url = "/", headers }: IncomingMessage): void {
  socket.on("error", (error) => console.error(`A WebSocket failed: ${error.message}`));
  const send = (what: Uint8Array | number): void => (typeof what === "number" ? socket.close(what) : socket.send(what));
  const connection = provider.connect(send, url, headers.origin);
  if (!connection) {
    socket.close(1008, "offline, or no such stream, or not from this origin");
    return;
  }
  socket.on("message", (data: Buffer, isBinary) =>
    isBinary ? connection.send(data) : socket.close(1003, "binary messages only"),
  );
  socket.on("close", () => connection.free());
}
