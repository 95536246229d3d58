/// <reference types="node" />
/** The HTTP server of `remuda dev`. It serves pages itself, and passes everything else to a provider. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { isLoopback, jsonObject } from "../common/http.js";
import { findProgram } from "../node/platform-package.js";
import type { Backend, BackendOptions } from "./backend.js";
import { refuse } from "./backend.js";
import { startNativeBackend } from "./native-backend.js";
import { awaitOrphans } from "./native-lock.js";
import { pages } from "./pages.js";
import { startWasmBackend } from "./wasm-backend.js";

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

export interface DevServer extends Pick<Backend, "ended" | "stop"> {
  url: string;
  class: string;
  isEncrypted: boolean;
}

/** Uses the native provider if the platform package is installed, and WebAssembly otherwise. */
export async function startDevServer(options: DevOptions): Promise<DevServer> {
  const { hostname, port } = options;
  const program = findProgram("remuda-dev-provider");
  const server = createServer().listen(port, hostname.replace(/[[\]]/g, ""));
  await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
    throw error.code === "EADDRINUSE"
      ? new Error(`Port ${port} is in use. Stop the other program, or pass --port.`)
      : error;
  });
  const host = `${hostname}:${(server.address() as AddressInfo).port}`;
  // Requests that arrive during the start wait for it.
  const starting = startBackend(program, { host, data: options.data, arguments: options.arguments });
  const servePage = pages(options.pages, options.data);
  server.on("request", (request, response) => {
    // Another name that resolves to this machine would let a remote site read local files.
    if (isLoopback(hostname) && !isLoopback(request.headers.host?.replace(/:\d+$/, "") ?? "")) {
      return refuse(response, 403, "host-denied", "Use localhost or 127.0.0.1 to reach remuda dev.");
    }
    servePage(request, response, () =>
      starting
        .then((backend) => answer(backend, request, response))
        .catch((thrown: unknown) => refuse(response, 500, "failed", String(thrown))),
    );
  });
  server.on("upgrade", (request, socket, head) => {
    const drop = (): void => void socket.destroy();
    socket.on("error", drop);
    starting.then((backend) => socket.destroyed || backend.upgrade(request, socket, head), drop);
  });
  const backend = await starting.catch((thrown: unknown) => {
    server.close().closeAllConnections();
    throw thrown;
  });
  const info = jsonObject(await backend.info());
  return {
    url: `http://${host}`,
    class: String(info?.class),
    isEncrypted: Boolean(info?.keyStreamId),
    ended: backend.ended,
    stop: () => backend.stop(),
  };
}

async function startBackend(program: string | undefined, options: BackendOptions): Promise<Backend> {
  await awaitOrphans(options.data);
  return program ? startNativeBackend(program, options) : startWasmBackend(options);
}

async function answer(backend: Backend, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const maxBytes = request.url?.startsWith("/snapshots/") ? MAX_SNAPSHOT_BYTES : MAX_BODY_BYTES;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request) {
    length += chunk.length;
    if (length <= maxBytes) chunks.push(chunk);
  }
  if (length > maxBytes) return refuse(response, 413, "too-large", `The body exceeds ${maxBytes} bytes.`);
  await backend.answer(request, Buffer.concat(chunks), response);
}
