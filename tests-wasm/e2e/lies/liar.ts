/** A proxy in the provider's place. It notes every field that it passes on, and can tell one lie. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { WebSocket, WebSocketServer } from "ws";
import { type Kind, open } from "../../world/lies/answers.js";

/** The start of a presence message, which is JSON. */
const PRESENCE = Buffer.from("PR");

export interface Lie {
  /** A field, or a whole route. */
  field: string;
  kind: Kind | "refuse" | "withhold";
  /** Nothing can prove the field, so a copy may lack what it leaves out. */
  mayOmit: boolean;
}

const CLAIM = "remuda-claim";

function routeOf(path: string) {
  const named = path.replace(/\/[\da-f]{24,}/g, "").replace(/\/\d+$/, "/chunk");
  return /(files|groups)\/.*|[^/]*$/.exec(named)[0];
}

export class Liar {
  url: string;
  /** The shape of each field and route that has passed. */
  readonly shapes = new Map<string, string>();
  /** Every request body and frame of the clients. */
  readonly sent: { isFrame: boolean; bytes: Buffer }[] = [];
  /** How many answers the lie has changed. */
  told = 0;
  #lie: Lie | null = null;
  #isLying = false;
  readonly #known = [];
  readonly #connections = new Set<{ destroy(): void }>();
  readonly #server = createServer((near, response) => this.#forward(near, response).catch(() => response.destroy()));

  constructor(
    private readonly provider: string,
    lie: Lie | null,
    /** The provider's secret key, for a lie about a signed field. */
    private readonly key?: Uint8Array,
  ) {
    this.#lie = lie;
    new WebSocketServer({ server: this.#server }).on("connection", (near, { url }) => this.#tunnel(near, url));
  }

  async listen() {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return this;
  }

  begin() {
    this.#isLying = true;
  }

  /** Ends the lie, and every connection that it may have stalled. */
  repent() {
    this.#isLying = false;
    if (this.told > 0) for (const connection of this.#connections) connection.destroy();
  }

  close() {
    for (const connection of this.#connections) connection.destroy();
    this.#server.close().closeAllConnections();
  }

  /** The lie about a whole route, if there is one. */
  #about(route: string) {
    this.shapes.set(route, "route");
    if (!this.#isLying || this.#lie?.field !== route) return null;
    this.told += 1;
    return this.#lie.kind;
  }

  #answer(route: string, body: Buffer) {
    const { slots, encode } = open(route, body);
    for (const { path, shape, value, falsify } of slots) {
      this.shapes.set(path, shape);
      if (path !== this.#lie?.field) continue;
      const differs = (other) => (Buffer.isBuffer(value) ? !value.equals(other) : other !== value);
      if (this.#isLying) falsify(this.#lie.kind as Kind, this.#known.filter(differs));
      this.#known.push(value);
    }
    if (!this.#isLying) return body;
    const changed = encode(this.key);
    if (!changed.equals(open(route, body).encode(this.key))) this.told += 1;
    return changed;
  }

  async #forward(near: IncomingMessage, response: ServerResponse) {
    this.#connections.add(response.on("close", () => this.#connections.delete(response)));
    const bytes = await buffer(near);
    this.sent.push({ isFrame: false, bytes });
    const route = routeOf(new URL(near.url, this.url).pathname);
    const lie = this.#about(route);
    if (lie === "refuse") return response.writeHead(404).end();
    const headers = { ...near.headers, connection: "close", "accept-encoding": "identity" };
    const far = request(this.provider + near.url, { method: near.method, headers, agent: false });
    response.on("close", () => far.destroy());
    const [answer] = await once(far.on("error", () => response.destroy()).end(bytes), "response");
    const honest = await buffer(answer);
    // The provider has acted on the request, but never answers.
    if (lie === "withhold") return;
    const body = answer.statusCode === 200 ? this.#decoded(route, honest) : honest;
    const { "transfer-encoding": _, ...kept } = answer.headers;
    if (kept[CLAIM]) kept[CLAIM] = this.#decoded("claim", Buffer.from(kept[CLAIM], "hex")).toString("hex");
    response.writeHead(answer.statusCode, { ...kept, "content-length": body.length }).end(body);
  }

  /** An answer that the layouts cannot read counts as a field without a classification. */
  #decoded(route: string, body: Buffer) {
    try {
      return this.#answer(route, body);
    } catch (error) {
      this.shapes.set(`${route}: ${error}`, "unreadable");
      return body;
    }
  }

  #tunnel(near: WebSocket, path: string) {
    const far = new WebSocket(this.provider.replace("http", "ws") + path, { perMessageDeflate: false });
    const connection = { destroy: () => near.terminate() };
    this.#connections.add(connection);
    const opened = new Promise((resolve) => far.once("open", resolve));
    near.on("message", (bytes: Buffer) => {
      this.sent.push({ isFrame: true, bytes });
      opened.then(() => far.send(bytes));
    });
    far.on("message", (bytes: Buffer) => {
      const isPresence = bytes.subarray(0, PRESENCE.length).equals(PRESENCE);
      const lie = this.#about(isPresence ? "presence" : `frame-${bytes[1]}`);
      if (lie === "refuse") near.terminate();
      else if (lie) return;
      else if (isPresence)
        near.send(Buffer.concat([PRESENCE, this.#decoded("presence", bytes.subarray(PRESENCE.length))]));
      else near.send(this.#decoded("frame", bytes));
    });
    for (const [one, other] of [
      [near, far],
      [far, near],
    ])
      one.on("error", () => other.terminate()).on("close", () => other.terminate());
  }
}
