/** The worker's side of the runtime. A host opens one service, routes the page's calls to it, and joins its leader election. */

import { endBackoffs } from "../common/backoff.js";
import { isTrap } from "../common/common-error.js";
import { restartsWorker } from "../common/failure.js";
import { errorData, WorkerError } from "../common/worker-error.js";
import { isDurable } from "../keys/user-store.js";
import { type AfterTurn, batchTurns, ReadBursts } from "./batching.js";
import { DATABASE_VERSION } from "./database-version.js";
import type { Channel, Origin } from "./leader.js";
import { Election } from "./leader.js";
import { hold, lockName } from "./locks.js";
import type { Call } from "./rpc.js";
import { Caller, invoke, respond } from "./rpc.js";
import type {
  Envelope,
  FromWorker,
  OpenService,
  Service,
  ServiceContext,
  ServiceOptions,
  ToWorker,
  WorkerMessage,
} from "./service.js";
import { EVICTED } from "./service.js";
import { StatusDelta } from "./status-delta.js";
import type { Obstacle } from "./takeover.js";

/** How long the network gets to close. */
const CLOSE_MS = 1_000;
/** How many heartbeats the page may miss while the leader waits for it. */
const MAX_SILENT_BEATS = 3;

export class Host implements ServiceContext {
  readonly tab: string = crypto.randomUUID();
  isLeader = false;
  readonly #open: OpenService;
  readonly #origin: Origin;
  readonly #post: (message: WorkerMessage, topic?: string) => void;
  readonly #page: Caller;
  /** Rejects the leader methods in progress. */
  readonly #interrupts = new Set<(error: unknown) => void>();
  readonly #obstacles = new Map<string, Obstacle>();
  #release!: () => void;
  /** Ends the locks that the client holds while it is open. */
  readonly #released = new Promise<void>((resolve) => (this.#release = resolve));
  #service: Service | undefined;
  #election: Election | undefined;
  #leading: Promise<void> | undefined;
  /** Why networking has ended. */
  #stopped: WorkerError | undefined;
  #isBroken = false;
  #hasOpenCall = false;
  #silentBeats = 0;
  readonly #bursts = new ReadBursts();

  constructor(open: OpenService, origin: Origin, post: (message: FromWorker) => void, afterTurn?: AfterTurn) {
    this.#open = open;
    this.#origin = origin;
    const delta = new StatusDelta();
    const pack = (message: WorkerMessage): WorkerMessage => delta.packMessage(message);
    // A status that waits for the end of its turn can still be replaced, so it is packed only when it is posted.
    const send = (sent: FromWorker): unknown =>
      this.#isBroken || post(Array.isArray(sent) ? sent.map(pack) : pack(sent));
    this.#post = batchTurns(send, afterTurn ?? this.#bursts.afterTurn);
    this.#page = new Caller(this.#post);
  }

  receive(message: ToWorker): void {
    if (Array.isArray(message)) {
      this.#bursts.add(message);
      return void message.map((call) => this.receive(call));
    }
    if (this.#isBroken) return;
    if (message.type === "call" && message.name === "open") {
      // The page repeats this call when it learns that the worker listens.
      if (this.#hasOpenCall) return;
      this.#hasOpenCall = true;
    }
    if (message.type === "call")
      void respond(
        message,
        () => this.#run(message),
        (reply) => {
          this.#bursts.answered(message);
          this.#post(reply, message.name);
        },
      );
    else if (message.type === "online") this.#online(message.isChanged);
    else this.#page.receive(message);
  }

  get takeover(): Promise<void> | undefined {
    return this.#election?.takeover;
  }

  setObstacle(name: string, obstacle: Obstacle | null): void {
    const { size } = this.#obstacles;
    if (obstacle) this.#obstacles.set(name, obstacle);
    else this.#obstacles.delete(name);
    if (size !== this.#obstacles.size) this.#election?.announce();
  }

  emit(event: object, topic: string | undefined = (event as { type?: string }).type): void {
    this.#post({ type: "event", event }, topic);
  }

  broadcast(message: object, to?: string): void {
    this.#election?.broadcast(message, to);
  }

  callPage<T>(name: string, ...args: unknown[]): Promise<T> {
    return this.#page.call(name, args);
  }

  async callLeader<T>(name: string, ...args: unknown[]): Promise<T> {
    const permission = this.isLeader ? undefined : this.#service?.beforeForwarding?.(name);
    if (permission) await permission;
    if (this.#stopped) throw this.#stopped;
    if (this.#election && !this.isLeader) return this.#election.callLeader(name, args);
    const result = invoke(this.#service?.methods.leader ?? {}, name, args) as T;
    return new Promise<T>((resolve, reject) => {
      this.#interrupts.add(reject);
      Promise.resolve(result)
        .then(resolve, reject)
        .finally(() => this.#interrupts.delete(reject));
    });
  }

  report(thrown: unknown): void {
    if (!this.recover(thrown)) this.#post({ type: "failure", error: errorData(thrown) });
  }

  recover(thrown: unknown): boolean {
    const { code } = WorkerError.from(thrown);
    if (isTrap(thrown) || restartsWorker({ code })) this.abandon(thrown);
    // A dead connection may abort every transaction without another sign.
    else if (code === "store/aborted") this.abandon(EVICTED);
    return this.#isBroken;
  }

  halt(thrown: unknown): void {
    this.recover(thrown);
    if (this.#stopped) return;
    this.#stop(thrown);
    this.#service?.close();
    this.#post({ type: "halted", error: errorData(thrown) });
    this.#post({ type: "role", role: "follower" });
  }

  async exclusively(task: () => Promise<void>): Promise<void> {
    if (await this.#election?.hasPeers()) throw WorkerError.client("client/subscription-in-use");
    this.halt(WorkerError.client("client/closed"));
    await this.#leading;
    await task();
  }

  /** Ends this worker. Its page decides whether another one follows. */
  abandon(thrown: unknown): void {
    const refused = [...this.#obstacles.values()].map(({ value }) => value);
    if (this.isLeader && refused.length > 0) this.#post({ type: "gave-way", refused });
    this.#post({ type: "broken", error: errorData(thrown) });
    this.#isBroken = true;
    this.#stop(thrown);
  }

  /** Does for one client of a shared worker what terminating the worker would do. */
  end(): void {
    this.#isBroken = true;
    this.#service?.end?.();
    this.#stop(WorkerError.client("client/closed"));
    this.#release();
  }

  async #run({ name, args }: Call): Promise<unknown> {
    try {
      if (!this.#service) return await this.#start(args[0] as ServiceOptions);
      if (name === "close") return await this.#close();
      const { idempotent, once, leader } = this.#service.methods;
      return await (name in leader
        ? this.callLeader(name, ...args)
        : invoke(name in once ? once : idempotent, name, args));
    } catch (thrown) {
      this.recover(thrown);
      throw thrown;
    }
  }

  /** Returns the names of the idempotent methods. */
  async #start(options: ServiceOptions): Promise<string[]> {
    const { database, user, route } = options;
    const { locks } = this.#origin;
    if (route) {
      const [stream = "", ...parts] = route;
      const prefix = lockName(database, user, stream, "route");
      await hold(locks, prefix + parts, { mode: "shared" }, this.#released).catch((thrown: unknown) => {
        throw WorkerError.client("client/no-locks", String(thrown), thrown);
      });
      const { held = [] } = await locks.query();
      if (held.some(({ name }) => name?.startsWith(prefix) && !parts.some((part) => name.includes(part))))
        throw WorkerError.client("client/route-conflict");
    }
    const session = user === null ? undefined : await this.callPage<string | undefined>("checkSession");
    const service = await this.#open({ ...options, session } as never, this);
    this.#service = service;
    if (this.#stopped) {
      service.end?.();
      throw this.#stopped;
    }
    // Other tabs cannot read this worker's memory, so it shares nothing with them.
    if (!isDurable(options)) {
      this.#lead(service);
    } else {
      // An idle leader of another release may not have noticed yet that it has lost the database.
      const election = lockName(database, user, service.key, `${DATABASE_VERSION}`);
      this.#election = new Election(this.#origin, election, {
        tab: this.tab,
        service,
        elected: () => this.#lead(service),
        run: (call) => this.#run(call),
        isBlocked: () => this.#isPageBlocked(),
        obstacles: () => Object.fromEntries([...this.#obstacles].map(([name, { detail }]) => [name, detail])),
        canPass: async (name, detail) => {
          const alternative = await service.alternative?.(name, detail);
          return alternative ? this.callPage<boolean>("mayLead", alternative) : false;
        },
        online: (isChanged) => {
          if (isChanged || this.#obstacles.size > 0) this.#post({ type: "online" });
          this.#online(isChanged);
        },
        report: (thrown) => this.report(thrown),
      });
      await this.#election.join();
    }
    if (!this.isLeader) this.#post({ type: "role", role: "follower" });
    return Object.keys(service.methods.idempotent);
  }

  #lead(service: Service): void {
    this.isLeader = true;
    this.#post({ type: "role", role: "owner" });
    const ended = (thrown: unknown = WorkerError.client("client/stopped")): void => {
      if (!this.#stopped) this.abandon(thrown);
    };
    this.#leading = service.lead().then(ended, ended);
  }

  #online(isChanged: boolean): void {
    endBackoffs();
    this.#service?.online(isChanged);
    if (!this.isLeader) this.#election?.hurryLeader(isChanged);
  }

  /** Called once per heartbeat. A slow callback does not count, because its page still answers a ping. */
  #isPageBlocked(): boolean {
    if (!this.#page.isWaiting) return false;
    const answered = (): void => {
      this.#silentBeats = 0;
    };
    if (this.#silentBeats++ === 0) this.callPage("ping").then(answered, answered);
    return this.#silentBeats > MAX_SILENT_BEATS;
  }

  async #close(): Promise<void> {
    this.#stopped ??= WorkerError.client("client/closed");
    this.isLeader = false;
    this.#service?.close();
    // The lock passes only after the last write.
    await Promise.race([this.#leading, new Promise((resolve) => setTimeout(resolve, CLOSE_MS))]);
    this.#stop(this.#stopped);
  }

  #stop(thrown: unknown): void {
    this.#stopped ??= WorkerError.from(thrown);
    this.isLeader = false;
    this.#election?.leave(this.#stopped);
    for (const reject of this.#interrupts) reject(this.#stopped);
  }
}

/** The locks and channels of this thread. */
export function currentOrigin(): Origin {
  return { locks: globalThis.navigator?.locks, channel: (name) => new BroadcastChannel(name) as Channel };
}

/** Serves one protocol in this dedicated worker. */
export function serve(open: OpenService): void {
  const create = (client?: number): Host =>
    new Host(open, currentOrigin(), (message) => self.postMessage(client ? { client, message } : message));
  /** It serves a page that has the worker to itself, and reports what belongs to no client. */
  const host = create();
  const clients = new Map<number, Host>();
  const uncaught = (event: Event, thrown: unknown): void => {
    event.preventDefault();
    host.report(thrown);
  };
  // A panic in a wasm task rejects no promise of ours.
  self.addEventListener("error", (event) => uncaught(event, event.error ?? event.message));
  self.addEventListener("unhandledrejection", (event) => uncaught(event, event.reason));
  // A module that was compiled in another agent cluster cannot be received.
  self.addEventListener("messageerror", () =>
    host.abandon(WorkerError.client("client/wasm-invalid", "the worker could not read it")),
  );
  self.onmessage = ({ data }: MessageEvent<ToWorker & Envelope<ToWorker>>) => {
    const { client, message } = data;
    if (!client) return host.receive(data);
    const own = clients.get(client) ?? create(client);
    clients.set(client, own);
    if (message) return own.receive(message);
    clients.delete(client);
    own.end();
  };
  self.postMessage({ type: "listening" } satisfies FromWorker);
  void shareScript();
}

/** Gives the page a copy of this script, usually from the HTTP cache. Without one, a restart needs the script's URL. */
async function shareScript(): Promise<void> {
  if (!self.location?.protocol.startsWith("http")) return;
  const script = await fetch(self.location.href, { cache: "force-cache" })
    .then((response) => (response.ok ? response.blob() : null))
    .catch(() => null);
  if (script?.type.includes("script")) self.postMessage({ type: "script", script } satisfies FromWorker);
}
