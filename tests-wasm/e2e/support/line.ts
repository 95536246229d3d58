/** A line from one browser to a provider, that can be cut. */
import type { AddressInfo, Socket } from "node:net";
import { connect, createServer } from "node:net";

/** The download rate of one browser. Its lines share it. */
export class Downlink {
  #freeAtMs = 0;

  constructor(private readonly bitsPerSecond: number) {}

  /** The time until these bytes have passed, after all earlier ones. */
  delayMs(bytes: number): number {
    const nowMs = performance.now();
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (8_000 * bytes) / this.bitsPerSecond;
    return this.#freeAtMs - nowMs;
  }
}

export class Line {
  /** The bytes that the browser has received. */
  bytesDown = 0;
  /** The bytes that it has sent. */
  bytesUp = 0;
  /** The HTTP/1.1 requests among them. */
  requests = 0;
  /** The CORS preflights, which `requests` leaves out. */
  preflights = 0;
  /** The longest chain of a request, its answer and a later request. Only connections with a latency count. */
  roundTrips = 0;
  /** The round-trip time of the connections that are opened from now on. */
  latencyMs = 0;
  /** Limits the rate of those connections, if they have a latency. */
  downlink: Downlink | undefined;
  readonly #sockets = new Set<Socket>();
  /** The connections whose `POST` has no answer yet. */
  readonly #asking = new Set<Socket>();
  readonly #server = createServer((socket) => this.#carry(socket));
  #isCut = false;
  #isHeld = false;

  private constructor(private readonly to: URL) {}

  static async open(to: string): Promise<Line> {
    const line = new Line(new URL(to));
    await new Promise<void>((resolve) => line.#server.listen(0, "127.0.0.1", resolve));
    return line;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get isCut(): boolean {
    return this.#isCut;
  }

  /** Whether a `POST` awaits its answer. */
  get isAsking(): boolean {
    return this.#asking.size > 0;
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    if (isCut) for (const socket of this.#sockets) socket.destroy();
  }

  /** Delays all bytes without closing anything, as a network that drops packets does. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    // Corking would not do: a socket that is ended sends what it has buffered.
    for (const socket of this.#sockets) socket[isHeld ? "pause" : "resume"]();
  }

  close(): void {
    this.cut(true);
    this.#server.close();
  }

  #carry(near: Socket): void {
    const far = connect(Number(this.to.port), this.to.hostname);
    for (const [one, other] of [[near, far], [far, near]] as const) {
      this.#sockets.add(one);
      one.setNoDelay();
      one.on("error", () => undefined);
      one.on("close", () => {
        this.#sockets.delete(one);
        this.#asking.delete(one);
        other.destroy();
      });
    }
    far.on("data", (bytes) => {
      this.bytesDown += bytes.length;
      this.#asking.delete(near);
    });
    near.on("data", (bytes) => {
      this.bytesUp += bytes.length;
      if (/^(GET|POST) \//.test(bytes.toString("latin1", 0, 6))) this.requests += 1;
      if (bytes.toString("latin1", 0, 6) === "POST /") this.#asking.add(near);
      if (bytes.toString("latin1", 0, 9) === "OPTIONS /") this.preflights += 1;
    });
    if (this.#isCut) near.destroy();
    else if (this.latencyMs === 0) near.pipe(far).pipe(near);
    else {
      const farEnd = { roundTrips: 0 };
      this.#delay(near, far, () => this.roundTrips + 1, farEnd);
      this.#delay(far, near, () => farEnd.roundTrips, this, this.downlink);
    }
    if (this.#isHeld) for (const socket of [near, far]) socket.pause();
  }

  /** Bytes carry the number of their round trip to the `receiver`. */
  #delay(from: Socket, to: Socket, trip: () => number, receiver: { roundTrips: number }, downlink?: Downlink): void {
    // Timers of different lengths can fire out of order, so each one writes the oldest bytes.
    const waiting: [Buffer, number][] = [];
    const deliver = (): void => {
      const [bytes, number] = waiting.shift() as [Buffer, number];
      receiver.roundTrips = Math.max(receiver.roundTrips, number);
      to.write(bytes);
    };
    from.on("data", (bytes: Buffer) => {
      waiting.push([bytes, trip()]);
      setTimeout(deliver, this.latencyMs / 2 + (downlink?.delayMs(bytes.length) ?? 0));
    });
  }
}
