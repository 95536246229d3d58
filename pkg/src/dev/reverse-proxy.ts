/// <reference types="node" />
/** Passes requests and WebSockets to the native provider's private port. */
import { once } from "node:events";
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import { Agent, request as send } from "node:http";
import type { Duplex } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { MAX_WIRE_FRAME_BYTES } from "../cbqs/limits.js";
import { refuse, refuseSocket, SOCKET_REFUSAL } from "./backend.js";

/** Headers that describe one connection (RFC 9110 §7.6.1), and `expect`, which Node has already answered. */
const HOP_HEADERS = ["connection", "expect", "keep-alive", "transfer-encoding", "upgrade"];
/** Idle connections close before the provider times them out. */
const IDLE_MS = 2_000;

export class ReverseProxy {
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_MS });

  /** Both addresses are `HOST:PORT`. */
  constructor(
    private readonly privateHost: string,
    private readonly publicHost: string,
  ) {}

  async info(): Promise<Uint8Array> {
    const [answer] = await once(this.#open("GET", "/demo/info", {}).end(), "response");
    return buffer(answer);
  }

  /** Streams the answer, because a gRPC-Web subscription never ends. */
  async answer(request: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void> {
    const { method = "GET", url = "/" } = request;
    // The provider would close the connection during the upload, and its own refusal could be lost.
    if (url.endsWith("/cbqs") && body.length > MAX_WIRE_FRAME_BYTES)
      return refuse(response, 413, "too-large", `The body exceeds ${MAX_WIRE_FRAME_BYTES} bytes.`);
    const upstream = this.#open(method, url, { ...endToEnd(request.headers), "content-length": String(body.length) });
    response.once("close", () => response.writableFinished || upstream.destroy());
    const answer = await new Promise<IncomingMessage | Error>((resolve) => {
      upstream.once("response", resolve).on("error", resolve).end(body);
    });
    if (answer instanceof Error)
      return refuse(response, 503, "unavailable", `The native provider did not answer: ${answer.message}`);
    const [status, headers] = [statusOf(answer, url), endToEnd(answer.headers)];
    if (method === "GET" && /^\/demo\/info(\?|$)/.test(url)) {
      const info = (await text(answer)).replaceAll(`//${this.privateHost}/`, `//${this.publicHost}/`);
      response.writeHead(status, { ...headers, "content-length": Buffer.byteLength(info) }).end(info);
      return;
    }
    response.writeHead(status, headers).flushHeaders();
    // A broken answer reaches the client as a broken answer, after the bytes that did arrive.
    answer.once("error", () => response.socket?.destroySoon()).pipe(response);
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const { method = "GET", url = "/", headers } = request;
    const upstream = this.#open(method, url, headers);
    socket.on("error", logUnlessReset).once("close", () => upstream.destroy());
    upstream.on("error", (error) => socket.destroy(error));
    upstream.once("response", (answer) => {
      answer.resume();
      // CBQS is refused as the WebAssembly provider refuses it.
      if (!url.startsWith("/bps/")) return refuseSocket(request, socket, head, SOCKET_REFUSAL);
      socket.end(`HTTP/1.1 ${answer.statusCode} ${answer.statusMessage}\r\nconnection: close\r\n\r\n`);
    });
    upstream.once("upgrade", ({ rawHeaders }, provider, providerHead) => {
      const fields = rawHeaders.map((part, index) => part + (index % 2 ? "\r\n" : ": ")).join("");
      socket.write(`HTTP/1.1 101 Switching Protocols\r\n${fields}\r\n`);
      socket.write(providerHead);
      provider.setNoDelay().write(head);
      provider.once("close", () => socket.end());
      socket.once("close", () => provider.destroy());
      socket.pipe(provider).pipe(socket);
    });
    upstream.end();
  }

  #open(method: string, path: string, headers: IncomingHttpHeaders): ClientRequest {
    const upstream = send(`http://${this.privateHost}`, { method, path, headers, agent: this.#agent });
    // The provider may refuse a body before reading it. The write then fails after the request has left its socket.
    return upstream.once("socket", (socket) => socket.off("error", logUnlessReset).on("error", logUnlessReset));
  }
}

/** The provider's gRPC-Web layer answers every unknown path with an empty 400. */
function statusOf({ statusCode = 502, headers }: IncomingMessage, url: string): number {
  const isUnknown = statusCode === 400 && headers["content-length"] === "0" && !url.startsWith("/xmtp.");
  return isUnknown ? 404 : statusCode;
}

function endToEnd(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !HOP_HEADERS.includes(name)));
}

/** A reset is the usual end of a closed tab's connection. */
function logUnlessReset(error: NodeJS.ErrnoException): void {
  if (!["ECONNRESET", "EPIPE"].includes(error.code ?? "")) console.error(`A connection failed: ${error.message}`);
}
