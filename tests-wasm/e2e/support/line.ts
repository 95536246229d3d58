/** A line from one browser to a provider, that can be cut. */
import type { AddressInfo, Socket } from "node:net";
import { connect, createServer } from "node:net";

export class Line {
  /** The bytes that the browser has received. */
  bytesDown = 0;
  /** The bytes that it has sent. */
  bytesUp = 0;
  /** The round-trip time of the connections that are opened from now on. */
  latencyMs = 0;
  readonly #sockets = new Set<Socket>();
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
        other.destroy();
      });
    }
    far.on("data", (bytes) => (this.bytesDown += bytes.length));
    near.on("data", (bytes) => (this.bytesUp += bytes.length));
    if (this.#isCut) near.destroy();
    else if (this.latencyMs === 0) near.pipe(far).pipe(near);
    else for (const [from, to] of [[near, far], [far, near]] as const) from.on("data", (bytes) => setTimeout(() => to.write(bytes), this.latencyMs / 2));
    if (this.#isHeld) for (const socket of [near, far]) socket.pause();
  }
}
