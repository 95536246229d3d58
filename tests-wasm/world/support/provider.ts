/** The provider as a process of the world: its WebAssembly build, on a data folder that outlives it. */
import type { Clock } from "./clock.js";
import { Folder } from "./folder.js";
import { type Network, type Peer, Refusal, type Server } from "./network.js";
import type { Random } from "./random.js";
import { Realm } from "./realm.js";
import { packageFile, SCRIPTS } from "./scripts.js";

type Running = InstanceType<ReturnType<typeof SCRIPTS.provider>["Provider"]>;

const MODULE = new WebAssembly.Module(packageFile("generated/testing/remuda_testing_bg.wasm"));

export class Provider implements Server {
  skewMs = 0;
  readonly clock: Clock;
  /** Runs before each start of the process. */
  onStart: (() => void) | undefined;
  #process: { realm: Realm; running: Running } | undefined;
  #starts = 0;

  /** `flags` are those of `remuda-dev-provider serve`. */
  constructor(
    private readonly network: Network,
    private readonly random: Random,
    readonly url: string,
    readonly flags: string[],
    public folder = new Folder(),
  ) {
    this.clock = network.clock;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Starts the process. With `listens: false` it gets only the requests that a test passes to it. */
  start({ listens = true } = {}): this {
    if (this.#process) return this;
    this.onStart?.();
    const realm = new Realm(this, this.random.fork(`${this.#starts++}`));
    const glue = SCRIPTS.provider(realm);
    glue.initSync({ module: MODULE });
    this.#process = { realm, running: new glue.Provider(new URL(this.url).host, this.flags, this.folder) };
    if (listens) realm.onEnd(this.network.listen(this.url, this));
    return this;
  }

  /** SIGKILL: records of a fast stream that are not yet durable are lost. */
  kill(): void {
    this.#process?.realm.end();
    this.#process = undefined;
  }

  /** SIGTERM: resolves after every record is durable. */
  async stop(): Promise<void> {
    await this.#process?.running.stop();
    this.kill();
  }

  /** Kills the process, and starts it on a copy of a backup or on its own folder. */
  restart(backup?: Folder): void {
    this.kill();
    this.folder = backup?.copy() ?? this.folder;
    this.start();
  }

  /** A second process with the same keys and data, whose history diverges from here. It does not listen. */
  fork(folder = this.folder): Provider {
    const random = this.random.fork(`fork ${this.#starts++}`);
    return new Provider(this.network, random, this.url, this.flags, folder.copy()).start({ listens: false });
  }

  async fetch(request: Request): Promise<Response> {
    const { pathname, search } = new URL(request.url);
    const body = new Uint8Array(await request.arrayBuffer());
    const headers = [...request.headers].flat();
    const answer = await this.#process?.running.answer(request.method, pathname + search, headers, body);
    if (!answer) throw new Refusal();
    const { status, headers: list, body: bytes } = answer;
    answer.free();
    const pairs = list.flatMap((name, at): [string, string][] => (at % 2 ? [] : [[name, list[at + 1]]]));
    return new Response(status === 204 ? null : bytes, { status, headers: pairs });
  }

  socket(request: Request, client: Peer): Peer | undefined {
    const { realm, running } = this.#process ?? {};
    const tell = (what: Uint8Array | number): void =>
      typeof what === "number" ? client.close(what) : client.send(what);
    const connection = running?.connect(tell, new URL(request.url).pathname, request.headers.get("origin"));
    return (
      connection && {
        send: (message) => realm.isEnded || connection.send(message),
        close: () => realm.isEnded || connection.free(),
      }
    );
  }
}
