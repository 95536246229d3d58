/// <reference types="node" />
/** Serves access endpoints from the test's own process, so they stay up while the provider restarts. */
import { once } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { isLoopback } from "../common/http.js";

/** What `accessHandler` returns, or an application's route around it. */
export type AccessRoute = (request: Request) => Response | Promise<Response>;

export class AccessServer {
  readonly #routes = new Map<string, AccessRoute>();
  #server: Server | undefined;
  #origin: Promise<string> | undefined;

  /** Returns the route's URL. */
  async add(route: AccessRoute): Promise<string> {
    const path = `/${this.#routes.size + 1}/access`;
    this.#routes.set(path, route);
    this.#origin ??= this.#listen();
    return (await this.#origin) + path;
  }

  close(): void {
    this.#server?.close().closeAllConnections();
  }

  async #listen(): Promise<string> {
    const server = createServer().listen(0, "127.0.0.1");
    this.#server = server;
    await once(server, "listening");
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    server.on("request", (request, response) =>
      this.#answer(origin, request, response).catch((thrown: unknown) => {
        console.error(thrown);
        response.writeHead(500).end();
      }),
    );
    return origin;
  }

  async #answer(origin: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "GET", headers } = request;
    // A page under test runs on another port of this machine.
    if (headers.origin && URL.canParse(headers.origin) && isLoopback(new URL(headers.origin).hostname)) {
      response.setHeader("access-control-allow-origin", headers.origin);
      response.setHeader("access-control-allow-credentials", "true");
      response.setHeader("access-control-allow-headers", "authorization, content-type");
    }
    const url = new URL(request.url ?? "/", origin);
    const route = this.#routes.get(url.pathname);
    if (!route || method === "OPTIONS") return void response.writeHead(route ? 204 : 404).end();
    const body = method === "GET" || method === "HEAD" ? null : Readable.toWeb(request);
    const answer = await route(new Request(url, { method, headers, body, duplex: "half" } as RequestInit));
    const content = Buffer.from(await answer.arrayBuffer());
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(content);
  }
}
