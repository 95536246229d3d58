// Passes requests and WebSockets to the provider, so that the application needs only one public port.
import { request as send } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";

/** @import { IncomingMessage, ServerResponse } from "node:http" */

export const PREFIX = "/remuda";

/** @type {(provider: string, request: IncomingMessage, response: ServerResponse) => void} */
export function forwardRequest(provider, request, response) {
  const { method, headers, url = "" } = request;
  const passed = send(provider, { method, headers, path: url.slice(PREFIX.length) }, (answer) => {
    response.writeHead(answer.statusCode ?? 502, answer.headers);
    pipeline(answer, response, (error) => error && passed.destroy());
  });
  passed.on("error", () => (response.headersSent ? response.destroy() : response.writeHead(502).end()));
  response.on("close", () => response.writableFinished || passed.destroy());
  request.pipe(passed);
}

/** @type {(provider: string, request: IncomingMessage, socket: import("node:stream").Duplex, head: Buffer) => void} */
export function forwardSocket(provider, { url = "", headers }, socket, head) {
  const { hostname: host, port } = new URL(provider);
  const passed = connect({ host, port: Number(port), noDelay: true });
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  passed.write(`GET ${url.slice(PREFIX.length)} HTTP/1.1\r\n${lines.join("")}\r\n`, "latin1");
  passed.write(head);
  pipeline(socket, passed, socket, () => socket.destroy());
}
