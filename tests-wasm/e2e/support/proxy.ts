/** A reverse proxy with faults. `/sN/…` goes to provider N, and every other path to the first provider's pages. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { type Duplex, pipeline, Transform } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Provider } from "./provider.js";

export class FaultyProxy {
  readonly providers: Provider[] = [];
  /** Answers protocol requests with a web page in the provider's place. */
  page: { status: number; headers?: Record<string, string> } | null = null;
  latencyMs = 0;
  readonly #open = new Set<Duplex | ServerResponse>();
  readonly #server = createServer((near, response) => this.#forward(near, response)).on("upgrade", (near, socket) =>
    this.#tunnel(near, socket),
  );

  async listen() {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Resets every open protocol connection. */
  cut() {
    for (const line of this.#open) line.destroy();
  }

  close() {
    this.cut();
    this.#server.close().closeAllConnections();
  }

  #route({ url = "" }: IncomingMessage) {
    const [, index, path = url] = /^\/s(\d+)(\/.*)/.exec(url) ?? [];
    const port = Number(new URL(this.providers[Number(index ?? 0)].url).port);
    const isProtocol = index !== undefined && !path.startsWith("/demo");
    return { port, path, isProtocol, page: isProtocol ? this.page : null };
  }

  #link(line: Duplex | ServerResponse) {
    this.#open.add(line.on("close", () => this.#open.delete(line)));
    return new Transform({
      transform: async (chunk: Buffer, _, done) => {
        await sleep(this.latencyMs);
        done(null, chunk);
      },
    });
  }

  #forward(near: IncomingMessage, response: ServerResponse) {
    const { port, path, isProtocol, page } = this.#route(near);
    if (page)
      return response
        .writeHead(page.status, { "content-type": "text/html", ...page.headers })
        .end("<h1>Sign in to this network</h1>");
    const links = isProtocol ? [this.#link(response)] : [];
    const far = request(
      { host: "127.0.0.1", port, path, method: near.method, headers: near.headers, agent: false },
      (answer) =>
        pipeline([answer, ...links, response.writeHead(answer.statusCode, answer.headers)], () => far.destroy()),
    );
    response.on("close", () => far.destroy());
    near.pipe(far.on("error", () => response.destroy()));
  }

  #tunnel(near: IncomingMessage, socket: Duplex) {
    const { port, path, page } = this.#route(near);
    socket.on("error", () => socket.destroy());
    if (page) return socket.end(`HTTP/1.1 ${page.status} Portal\r\ncontent-length: 0\r\n\r\n`);
    const far = connect(port, "127.0.0.1").on("error", () => socket.destroy());
    far.write(
      [`GET ${path} HTTP/1.1`, ...Object.entries(near.headers).map((header) => header.join(": ")), "", ""].join("\r\n"),
    );
    socket
      .on("close", () => far.destroy())
      .pipe(far)
      .pipe(this.#link(socket))
      .pipe(socket);
  }
}
