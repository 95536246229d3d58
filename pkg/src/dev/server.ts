/// <reference types="node" />
/** The HTTP server of `remuda dev`. It serves pages itself, and passes everything else to a provider. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createListener } from "node:net";
import { isLoopback, jsonObject } from "../common/http.js";
import { storedFile } from "../node/file-names.js";
import { findProgram } from "../node/platform-package.js";
import { createOwner, DevAccess, hasOwner } from "./access.js";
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
  /** An argument that acts only on the provider's built-in stream, which has no authors. */
  builtInOption: string | undefined;
}

export interface DevServer extends Pick<Backend, "ended" | "stop"> {
  url: string;
  class: string;
  isEncrypted: boolean;
}

/** Uses the native provider if the platform package is installed, and WebAssembly otherwise. */
export async function startDevServer(options: DevOptions): Promise<DevServer> {
  const { hostname, port, data, builtInOption } = options;
  if (builtInOption && hasOwner(data))
    throw new Error(`${builtInOption} cannot act on the stream with authors in ${data}. Pass another --data.`);
  const program = findProgram("remuda-dev-provider");
  const server = createServer().listen(port, hostname.replace(/[[\]]/g, ""));
  await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
    throw error.code === "EADDRINUSE"
      ? new Error(`Port ${port} is in use. Stop the other program, or pass --port.`)
      : error;
  });
  const host = `${hostname}:${(server.address() as AddressInfo).port}`;
  // Requests that arrive during the start wait for it.
  const isNew = !existsSync(storedFile(data, "provider.redb"));
  const starting = startBackend(program, { host, data, arguments: options.arguments }).then(async (backend) => {
    const info = jsonObject(await backend.info());
    // The backend has locked the folder by now.
    if (isNew && !builtInOption) createOwner(data);
    if (!hasOwner(data)) return { backend, info };
    const node = isLoopback(hostname) ? `http://${host}` : await listenOnLoopback(server);
    return { backend, info, access: new DevAccess(data, node, String(info?.streamId)) };
  });
  const servePage = pages(options.pages, data);
  server.on("request", (request, response) => {
    // Another name that resolves to this machine would let a remote site read local files.
    if (isLoopback(hostname) && !isLoopback(request.headers.host?.replace(/:\d+$/, "") ?? "")) {
      return refuse(response, 403, "host-denied", "Use localhost or 127.0.0.1 to reach remuda dev.");
    }
    servePage(request, response, () =>
      starting
        .then(({ backend, access }) => {
          const isAccess = /^\/access(\?|$)/.test(request.url ?? "");
          return answer(access && isAccess ? access : backend, request, response);
        })
        .catch((thrown: unknown) => refuse(response, 500, "failed", String(thrown))),
    );
  });
  server.on("upgrade", (request, socket, head) => {
    const drop = (): void => void socket.destroy();
    socket.on("error", drop);
    starting.then(({ backend }) => socket.destroyed || backend.upgrade(request, socket, head), drop);
  });
  const { backend, info } = await starting.catch((thrown: unknown) => {
    server.close().closeAllConnections();
    throw thrown;
  });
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

/** An owner speaks plain HTTP only to a loopback address. Returns the URL of one that leads to `server`. */
async function listenOnLoopback(server: Server): Promise<string> {
  const local = createListener((socket) => server.emit("connection", socket));
  await once(local.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(local.address() as AddressInfo).port}`;
}

async function answer(
  route: Pick<Backend, "answer">,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const maxBytes = request.url?.startsWith("/snapshots/") ? MAX_SNAPSHOT_BYTES : MAX_BODY_BYTES;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request) {
    length += chunk.length;
    if (length <= maxBytes) chunks.push(chunk);
  }
  if (length > maxBytes) return refuse(response, 413, "too-large", `The body exceeds ${maxBytes} bytes.`);
  await route.answer(request, Buffer.concat(chunks), response);
}
