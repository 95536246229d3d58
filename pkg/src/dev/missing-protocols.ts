/// <reference types="node" />
/** Refuses the protocols that only the native provider serves, with their name and the fix. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { isLoopback } from "../common/http.js";
import { installAdvice } from "../node/platform-package.js";
import { refuse, refuseSocket } from "./backend.js";

const PROTOCOLS = [
  { name: "gRPC-Web topics", path: /^\/xmtp\.backend\.v1\./, flag: "--backend-" },
  { name: "Watchtower", path: /^\/(watchtower\/[^/]+\/(get_|submit\/)|demo\/watchtower(\/|\?|$))/, flag: "--feed-" },
  { name: "BPS", path: /^\/(bps\/(direct|subscribe|publish|feeds)|demo\/bps)(\/|\?|$)/, flag: "--bps-" },
] as const;
const GRPC_UNIMPLEMENTED = "12";

const explain = (protocol: string): string => `Serving ${protocol} needs the platform package. ${installAdvice()}`;

export class MissingProtocols {
  /** The message of each protocol that was requested. Clients retry, so each is logged once. */
  readonly #messages = new Map<string, string>();

  /** Throws if an argument configures a missing protocol. */
  checkArguments(args: string[]): void {
    for (const argument of args) {
      const protocol = PROTOCOLS.find(({ flag }) => argument.startsWith(flag));
      if (protocol) throw new Error(`${argument}: ${explain(protocol.name)}`);
    }
  }

  /** Returns false if the request is not for a missing protocol. */
  answer(request: IncomingMessage, response: ServerResponse): boolean {
    const message = this.#report(request);
    if (!message) return false;
    allowLocalPages(request, response);
    if (request.method === "OPTIONS") {
      response.writeHead(204).end();
    } else if (request.headers["content-type"]?.startsWith("application/grpc-web")) {
      const status = { "grpc-status": GRPC_UNIMPLEMENTED, "grpc-message": message };
      response.writeHead(200, { "content-type": "application/grpc-web+proto", ...status }).end();
    } else {
      refuse(response, 501, "missing-protocol", message);
    }
    return true;
  }

  /** Returns false if the WebSocket is not for a missing protocol. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): boolean {
    const message = this.#report(request);
    if (message) refuseSocket(request, socket, head, message.slice(0, 123));
    return message !== undefined;
  }

  #report({ url = "/" }: IncomingMessage): string | undefined {
    const name = PROTOCOLS.find(({ path }) => path.test(url))?.name;
    if (!name) return undefined;
    if (!this.#messages.has(name)) {
      const message = explain(name);
      this.#messages.set(name, message);
      console.error(`remuda: ${message} Then restart \`remuda dev\`.`);
    }
    return this.#messages.get(name);
  }
}

/** A page from a bundler's server has another origin, and must be able to read the refusal. */
function allowLocalPages({ headers }: IncomingMessage, response: ServerResponse): void {
  const { origin = "", "access-control-request-headers": requested } = headers;
  if (!URL.canParse(origin) || !isLoopback(new URL(origin).hostname)) return;
  response.setHeader("access-control-allow-origin", origin);
  response.setHeader("access-control-expose-headers", "grpc-status, grpc-message");
  if (requested) response.setHeader("access-control-allow-headers", requested);
}
