/// <reference types="node" />
/** The WebAssembly provider. It serves CBQS only. */
import type { IncomingMessage } from "node:http";
import type { WebSocket } from "ws";
import { WebSocketServer } from "ws";
import init, { Provider } from "../../generated/testing/remuda_testing.js";
import { MAX_WIRE_FRAME_BYTES } from "../cbqs/limits.js";
import { readWasm } from "../node/files.js";
import type { Backend, BackendOptions } from "./backend.js";
import { logSocketError, refuse, SOCKET_REFUSAL } from "./backend.js";
import { DataFolder } from "./data-folder.js";
import { MissingProtocols } from "./missing-protocols.js";

export async function startWasmBackend(options: BackendOptions): Promise<Backend> {
  const missing = new MissingProtocols();
  missing.checkArguments(options.arguments);
  await init({ module_or_path: await readWasm("testing") });
  const provider = new Provider(options.host, options.arguments, new DataFolder(options.data));
  const sockets = new WebSocketServer({ noServer: true, maxPayload: MAX_WIRE_FRAME_BYTES });
  return {
    info: async () => (await provider.answer("GET", "/demo/info", [], new Uint8Array())).body,
    async answer(request, body, response) {
      if (missing.answer(request, response)) return;
      const { method = "GET", url = "/", rawHeaders } = request;
      const answered = await provider.answer(method, url, rawHeaders, body);
      if (!answered) return refuse(response, 503, "stopping", "The provider is stopping.");
      response.writeHead(answered.status, answered.headers).end(answered.body);
      answered.free();
    },
    upgrade(request, socket, head) {
      if (missing.upgrade(request, socket, head)) return;
      sockets.handleUpgrade(request, socket, head, (accepted) => bridge(provider, accepted, request));
    },
    ended: new Promise(() => {}),
    stop: () => provider.stop(),
  };
}

function bridge(provider: Provider, socket: WebSocket, { url = "/", headers }: IncomingMessage): void {
  socket.on("error", logSocketError);
  const send = (what: Uint8Array | number): void => (typeof what === "number" ? socket.close(what) : socket.send(what));
  const connection = provider.connect(send, url, headers.origin);
  if (!connection) {
    socket.close(1008, SOCKET_REFUSAL);
    return;
  }
  socket.on("message", (data: Buffer, isBinary) =>
    isBinary ? connection.send(data) : socket.close(1003, "binary messages only"),
  );
  socket.on("close", () => connection.free());
}
