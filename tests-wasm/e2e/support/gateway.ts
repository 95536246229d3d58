/** A reverse proxy in front of one provider, which can refuse requests and lose connections. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";

export class Gateway {
  url = "";
  providerPort = 0;
  /** The path of each request so far. */
  readonly paths: string[] = [];
  /** The path of each CORS preflight so far. */
  readonly preflights: string[] = [];
  forwardsWebSockets = true;
  #status: number | null = null;
  #swallowed: RegExp | null = null;
  readonly #open = new Map<Socket, string>();
  readonly #silent = new WeakSet<Socket>();
  readonly #server = createServer((near, response) => this.#forward(near, response));

  async listen(): Promise<this> {
    this.#server.on("upgrade", (near) => this.#tunnel(near));
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return this;
  }

  /** Cuts every connection, and answers with `status` from now on. Null forwards again. */
  refuse(status: number | null): void {
    this.#status = status;
    if (status) for (const socket of this.#open.keys()) socket.destroy();
  }

  /** The open connections to `route`, or else the next one, get no further byte. Resolves once there is one. */
  async silence(route: RegExp): Promise<void> {
    const open = [...this.#open].filter(([, path]) => route.test(path));
    for (const [socket] of open) this.#silent.add(socket);
    this.#swallowed = open.length > 0 ? null : route;
    while (this.#swallowed) await once(this.#server, "request");
  }

  close(): void {
    this.refuse(503);
    this.#server.close().closeAllConnections();
  }

  /** Returns a function that runs a step unless the connection is silent. */
  #track({ socket, url = "", method }: IncomingMessage): (step: () => unknown) => void {
    if (method === "OPTIONS") this.preflights.push(url);
    else {
      this.paths.push(url);
      this.#open.set(socket, url);
      if (this.#swallowed?.test(url)) {
        this.#swallowed = null;
        this.#silent.add(socket);
      }
    }
    socket.on("error", () => socket.destroy()).on("close", () => this.#open.delete(socket));
    return (step) => void (this.#silent.has(socket) || step());
  }

  #forward(near: IncomingMessage, response: ServerResponse): void {
    const pass = this.#track(near);
    const { url: path, method, headers } = near;
    if (this.#status && method !== "OPTIONS") {
      const page = { "content-type": "text/html", "access-control-allow-origin": "*", connection: "close" };
      near.resume().on("end", () => response.writeHead(this.#status ?? 503, page).end("<h1>Refused</h1>"));
      return;
    }
    const far = request(
      { host: "127.0.0.1", port: this.providerPort, path, method, headers, agent: false },
      (answer) => {
        response.writeHead(answer.statusCode, { ...answer.headers, connection: "close" });
        answer.on("data", (bytes) => pass(() => response.write(bytes)));
        answer.on("close", () => pass(() => response.end()));
      },
    );
    response.on("finish", () => this.#open.delete(near.socket)).on("close", () => far.destroy());
    near.pipe(far.on("error", () => pass(() => response.destroy())));
  }

  #tunnel(near: IncomingMessage): void {
    const { socket } = near;
    const pass = this.#track(near);
    if (this.#status || !this.forwardsWebSockets) {
      socket.resume().end(`HTTP/1.1 ${this.#status ?? 400} Refused\r\ncontent-length: 0\r\n\r\n`);
      return;
    }
    const far = connect(this.providerPort, "127.0.0.1").on("error", () => far.destroy());
    const headers = Object.entries(near.headers).map((header) => header.join(": "));
    far.write([`GET ${near.url} HTTP/1.1`, ...headers, "", ""].join("\r\n"));
    socket.on("data", (bytes) => pass(() => far.write(bytes))).on("end", () => socket.destroy());
    socket.on("close", () => far.destroy());
    far.on("data", (bytes) => pass(() => socket.write(bytes))).on("close", () => pass(() => socket.end()));
  }
}
