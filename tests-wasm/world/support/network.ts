/** The network: servers by host, and a link with seeded delays and faults for each machine. */
import { createHash } from "node:crypto";
import type { Clock } from "./clock.js";
import type { Random } from "./random.js";

/** One end of a WebSocket, as the other end uses it. */
export interface Peer {
  send(message: Uint8Array): void;
  close(code: number): void;
}

export interface Server {
  /** A rejection resets the connection. */
  fetch(request: Request, from: Link): Promise<Response>;
  /** Accepts a WebSocket by returning the server's end. */
  socket?(request: Request, client: Peer, from: Link): Peer | undefined;
}

/** A proxy in front of a server. It passes on whatever it does not define. */
export type Wrapper = (server: Required<Server>) => Partial<Server>;

export class Network {
  /** The requests that have reached a host, as `METHOD /path`. A WebSocket's method is `WS`. */
  readonly requests: { host: string; from: string; line: string }[] = [];
  readonly #servers = new Map<string, Server>();
  readonly #wrappers = new Set<{ host: string; wrap: Wrapper }>();
  readonly #connections = new Set<Connection>();
  readonly #trace = createHash("sha256");

  constructor(
    readonly clock: Clock,
    readonly random: Random,
  ) {}

  /** Returns a function that stops the server and resets its connections. */
  listen(url: string, server: Server): () => void {
    const { host } = new URL(url);
    if (this.#servers.has(host)) throw new Error(`${host} is in use.`);
    this.#servers.set(host, server);
    return () => {
      if (this.#servers.get(host) !== server) return;
      this.#servers.delete(host);
      for (const connection of this.connections({ url })) connection.reset();
    };
  }

  /** Puts a proxy in front of a host, for new requests and WebSockets. Returns a function that removes it. */
  wrap(url: string, wrap: Wrapper): () => void {
    const wrapper = { host: new URL(url).host, wrap };
    this.#wrappers.add(wrapper);
    return () => void this.#wrappers.delete(wrapper);
  }

  /** The open connections of a machine, to a host, or both. */
  connections({ link, url }: { link?: Link; url?: string }): Connection[] {
    const host = url && new URL(url).host;
    return [...this.#connections].filter((it) => (!link || it.link === link) && (!host || it.host === host));
  }

  open(link: Link, url: string, onReset: () => void): Connection {
    const connection: Connection = new Connection(link, new URL(url).host, onReset, () =>
      this.#connections.delete(connection),
    );
    this.#connections.add(connection);
    if (!link.reaches(url)) connection.reset();
    return connection;
  }

  /** The server at a host, behind its proxies. */
  server(host: string): Required<Server> {
    let server: Required<Server> = {
      fetch: (...args) => this.#servers.get(host)?.fetch(...args) ?? Promise.reject(new Refusal()),
      socket: (...args) => this.#servers.get(host)?.socket?.(...args),
    };
    const wrappers = [...this.#wrappers].filter((wrapper) => wrapper.host === host);
    for (const wrapper of wrappers) server = { ...server, ...wrapper.wrap(server) };
    return wrappers.length > 0 ? withSingleFrames(server) : server;
  }

  /** Adds an event to the trace. `REMUDA_TRACE=1` prints it. */
  note(link: Link, event: string, bytes: Uint8Array): void {
    const line = `${this.clock.now} ${link.name} ${event} ${bytes.length}`;
    if (process.env.REMUDA_TRACE) process.stderr.write(`${line.replace(/([0-9a-f]{6})[0-9a-f]{58}/g, "$1")}\n`);
    this.#trace.update(line).update(bytes);
  }

  /** A digest of every byte that was sent so far, and of its time. */
  get trace(): string {
    return this.#trace.copy().digest("hex").slice(0, 16);
  }
}

/** A server rejects with this to reset the connection. Any other rejection fails the test. */
export class Refusal extends Error {}

/** A machine's connection to the network. */
export class Link {
  /** The delay in each direction is drawn from this range. */
  latencyMs: [min: number, max: number] = [1, 20];
  /** A new WebSocket takes this much longer to reach its server. HTTP requests are not delayed. */
  handshakeMs = 0;
  /** Bytes of bodies and messages so far. */
  readonly bytes = { up: 0, down: 0 };
  readonly #random: Random;
  /** The hosts that cannot be reached. The empty name stands for all. */
  readonly #cut = new Set<string>();

  constructor(
    readonly network: Network,
    readonly name: string,
  ) {
    this.#random = network.random.fork(name);
  }

  delayMs(): number {
    return this.#random.between(...this.latencyMs);
  }

  reaches(url: string): boolean {
    return !this.#cut.has("") && !this.#cut.has(new URL(url).host);
  }

  /** Resets the connections to one host or to all, and refuses new ones until `restore`. */
  cut(url?: string): void {
    this.#cut.add(url ? new URL(url).host : "");
    for (const connection of this.network.connections({ link: this, url })) connection.reset();
  }

  restore(): void {
    this.#cut.clear();
  }

  /** The open connections carry nothing for a while, and then deliver their bytes late. New connections work. */
  stall(ms: number, directions: Direction[] = ["up", "down"]): void {
    for (const connection of this.network.connections({ link: this }))
      for (const direction of directions) connection.hold(direction, ms);
  }
}

export type Direction = "up" | "down";

/** One TCP connection. Each direction keeps its order. */
export class Connection {
  readonly #lastMs = { up: 0, down: 0 };
  #isReset = false;

  constructor(
    readonly link: Link,
    readonly host: string,
    private readonly onReset: () => void,
    /** Removes the connection from the network's list. */
    readonly forget: () => void,
  ) {}

  /** Calls `arrive` after the link's delay, unless the connection is reset first. */
  carry(direction: Direction, event: string, bytes: Uint8Array, arrive: () => void): void {
    const { network } = this.link;
    this.hold(direction, this.link.delayMs());
    network.clock.at(this.#lastMs[direction], () => {
      if (this.#isReset) return;
      this.link.bytes[direction] += bytes.length;
      network.note(this.link, `${direction} ${event}`, bytes);
      arrive();
    });
  }

  hold(direction: Direction, ms: number): void {
    this.#lastMs[direction] = Math.max(this.#lastMs[direction], this.link.network.clock.now + ms);
  }

  /** Loses whatever is in flight. */
  reset(): void {
    if (this.#isReset) return;
    this.#isReset = true;
    this.forget();
    const { clock } = this.link.network;
    clock.at(clock.now + this.link.delayMs(), () => void this.onReset());
  }
}

/** Splits a client's joined frames (`spec/PIPELINING.md`), so that a proxy sees single ones. The provider then joins none either. */
function withSingleFrames(server: Required<Server>): Required<Server> {
  return {
    ...server,
    socket(...args) {
      const peer = server.socket(...args);
      const send = (message: Uint8Array): void => {
        for (const frame of framesOf(message)) peer.send(frame);
      };
      return peer && { send, close: (code) => peer.close(code) };
    },
  };
}

function framesOf(message: Uint8Array): Uint8Array[] {
  if (message[0] !== 0) return [message];
  const [bytes, frames] = [Buffer.from(message), []];
  for (let at = 4; at < bytes.length; at += 4 + frames.at(-1).length)
    frames.push(new Uint8Array(bytes.subarray(at + 4, at + 4 + bytes.readUInt32BE(at))));
  return frames;
}
