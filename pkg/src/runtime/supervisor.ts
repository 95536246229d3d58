/** The page's side of the runtime. It calls one worker, and replaces it when it breaks or the page was suspended. */

import { abortable } from "../common/abort.js";
import { plain } from "../common/arguments.js";
import { ceilingMs, endBackoffs } from "../common/backoff.js";
import { refuseEdgeRuntime } from "../common/edge-runtime.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { isDurable } from "../keys/user-store.js";
import { batchCalls } from "./batching.js";
import { LossDetector } from "./data-loss.js";
import { followPage } from "./page-life.js";
import { RetainedFiles } from "./retained-files.js";
import type { Call, Methods } from "./rpc.js";
import { Caller, invoke, respond } from "./rpc.js";
import type { FromWorker, Role, ServiceOptions, ToWorker, WorkerMessage } from "./service.js";
import type { UserSession } from "./sign-out/sessions.js";
import { StatusDelta } from "./status-delta.js";
import { type Alternative, FailedTurns } from "./takeover.js";

/** The part of `Worker` that is used. */
export interface WorkerLike {
  postMessage(message: ToWorker): void;
  onmessage: ((event: { data: FromWorker }) => void) | null;
  onerror: ((event: { message?: string; preventDefault?(): void }) => void) | null;
  terminate(): void;
  /** @internal Gives later clients another worker, so that this one's memory is freed. */
  retire?(): void;
}

/**
 * `isCustom` says that the script is the application's, so it may never start to serve.
 * `factory` is the function that this one wraps. Clients with the same factory share their retained files.
 */
export type Spawn = (() => WorkerLike) & Holdable & { isCustom?: boolean; factory?: object & Holdable };

/** In Node, a client keeps its folder locked from `open` until its worker has ended. `hold` returns the function that unlocks. */
export interface Holdable {
  hold?(): () => Promise<void>;
}

/** What a supervisor needs of the public class in front of it. */
export interface Facade {
  /** What each worker opens with. */
  readonly options: ServiceOptions;
  /** Its end ends the client. Undefined for data that belongs to no user, and where nobody can sign out. */
  readonly session?: UserSession | undefined;
  /** What the worker may call in the page. */
  readonly methods: Methods;
  event(event: never): void;
  role(role: Role): void;
  failure(error: RemudaError): void;
  /** Nothing more will be received or sent. */
  halted(error: RemudaError): void;
  restarting?(error: RemudaError, retryAtMs: number): void;
  /** Runs before each worker but the first, and may change `options`. */
  prepare?(): Promise<void>;
  /** A new worker has opened. It knows nothing that the previous one was told. */
  restarted(): Promise<void>;
}

/** A layer's neighbours: `call` goes towards the worker, and `deliver` towards the facade. */
export interface Link {
  call(name: string, args: unknown[]): Promise<unknown>;
  deliver(event: object): void;
}

/** Stands between a facade and its worker. It passes calls and events on through its {@link Link}. */
export interface Layer {
  send(name: string, args: unknown[]): Promise<unknown>;
  deliver(event: never): void;
}

const RESTARTS = { firstMs: 250, longestMs: 30_000 };
/** A worker that lived this long resets the delay. */
const HEALTHY_MS = 60_000;
/** How long an application's worker may take to send its first message. */
const START_MS = 30_000;
/** A call that met a lost database this often may be its cause, and is not repeated. */
const MAX_LOSSES = 4;
/** Errors of a start whose files are missing, or belong to another release. */
const LOAD_ERRORS = ["client/no-worker", "client/unexpected", "client/wasm-*"];
/** The calls of iterators and of the client itself. They wait while the database cannot be opened, and all others fail. */
const PATIENT_CALLS =
  /^(read(On|Earlier|Before)?|followList|replay|standing|boundary|(un)?subscribe|key|lane|laneId|watch|wait|halt|addDataKey|setRenewalFailing|stepMembership)$/;

/** Throws `client/no-worker` or `client/no-locks` where the runtime cannot work. */
export function requireBrowser(): void {
  refuseEdgeRuntime();
  if (typeof Worker === "undefined") throw RemudaError.client("client/no-worker");
  if (!globalThis.navigator?.locks) throw RemudaError.client("client/no-locks");
}

export class Supervisor<Table extends Methods = Methods> {
  role: Role = "follower";
  isClosed = false;
  /** Why networking has ended for good. */
  halted: RemudaError | null = null;
  /** Rises whenever a worker ends. */
  generation = 0;
  /** The first is next to the worker. */
  readonly #layers: Layer[] = [];
  readonly #spawn: Spawn;
  readonly #facade: Facade;
  readonly #files: RetainedFiles;
  readonly #methods: Methods;
  readonly #end = new AbortController();
  readonly #calls = new Caller((call) => {
    // Other calls wait until a worker is open.
    if (this.#isOpen || call.name === "open") this.#post?.(call);
  });
  readonly #spawned = new WeakSet<WorkerLike>();
  readonly #losses = new WeakMap<Call, number>();
  readonly #failedTurns = new FailedTurns();
  #worker: WorkerLike | null = null;
  /** Posts a call to the current worker. */
  #post: ((call: Call) => void) | undefined;
  #idempotent: string[] = [];
  #isOpen = false;
  #isSuspended = false;
  #awaitsRestart = false;
  #restarts = 0;
  /** Present for a user's data in a browser. */
  readonly #lossDetector: LossDetector | undefined;
  #hasOpened = false;
  #startedAtMs = 0;
  #release: (() => Promise<void>) | undefined;
  #closing: Promise<void> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(spawn: Spawn, facade: Facade) {
    this.#spawn = spawn;
    this.#facade = facade;
    this.#files = RetainedFiles.of(spawn.factory ?? spawn);
    const { options, session } = facade;
    if (isDurable(options) && session?.sessions.profile === globalThis)
      this.#lossDetector = new LossDetector({ ...options, session });
    const checkSession = async (): Promise<string | undefined> => {
      // An interrupted sign-out deletes the detector's mark.
      await session?.sessions.ready();
      const [id] = await Promise.all([session?.check(), this.#lossDetector?.check()]);
      return id;
    };
    const mayLead = (alternative: Alternative): boolean => this.#failedTurns.allows(alternative);
    this.#methods = { ...facade.methods, checkSession, mayLead, module: this.#files.module, ping: () => undefined };
  }

  /** Starts the first worker. */
  async open(): Promise<void> {
    this.#end.signal.throwIfAborted();
    this.#release = (this.#spawn.factory ?? this.#spawn).hold?.();
    const { sessions } = this.#facade.session ?? {};
    sessions?.watch(() => this.#endIfSignedOut(), this.#end.signal);
    // The worker's call reports a failure.
    void Promise.allSettled([sessions?.ready()]);
    await this.#start();
    this.#hasOpened = true;
    this.#endIfSignedOut();
    this.#end.signal.throwIfAborted();
    followPage(this, this.#end.signal);
  }

  /** Aborting `signal` ends the wait, not the call. */
  call<Name extends keyof Table & string>(
    name: Name,
    args: Parameters<Table[Name]>,
    signal?: AbortSignal,
  ): Promise<Awaited<ReturnType<Table[Name]>>> {
    return abortable({ signal }, () => this.#down(this.#layers.length - 1, name, args) as Promise<never>);
  }

  /** Adds a layer on the facade's side of the others. */
  use(layer: Layer): Link {
    const index = this.#layers.push(layer) - 1;
    return { call: (name, args) => this.#down(index - 1, name, args), deliver: (event) => this.#up(index + 1, event) };
  }

  #down(index: number, name: string, args: unknown[]): Promise<unknown> {
    return (this.#layers[index] ?? this).send(name as never, args as never);
  }

  #up(index: number, event: object): void {
    (this.#layers[index] ?? this).deliver(event as never);
  }

  /** A call that passes no layer. */
  send<Name extends keyof Table & string>(
    name: Name,
    args: Parameters<Table[Name]>,
  ): Promise<Awaited<ReturnType<Table[Name]>>> {
    return abortable<never>({}, async () => {
      if (this.isClosed) throw RemudaError.client("client/closed");
      this.#end.signal.throwIfAborted();
      return this.#calls.call(name, plain(args));
    });
  }

  deliver(event: unknown): void {
    if (!this.isClosed && !this.halted) this.#facade.event(event as never);
  }

  /** Retries now. `isChanged` says that open connections may be dead. */
  online(isChanged: boolean): void {
    if (isChanged) endBackoffs();
    if (this.#isOpen) this.#worker?.postMessage({ type: "online", isChanged });
    else if (this.#awaitsRestart) void this.#restart();
  }

  /** Ends the worker, and so its connection and locks, until {@link resume}. A worker whose storage is its memory is spared. */
  suspend(): void {
    if (this.#isSuspended || this.#end.signal.aborted || !isDurable(this.#facade.options)) return;
    this.#isSuspended = true;
    this.#terminate(RemudaError.client("client/suspended"));
  }

  resume(): void {
    if (!this.#isSuspended || this.#end.signal.aborted) return;
    this.#isSuspended = false;
    void this.#restart();
  }

  /** Rejects unanswered calls with `client/closed`, and resolves once the worker has ended. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.isClosed = true;
    const closed = RemudaError.client("client/closed");
    this.#finish(closed);
    // A worker that breaks while closing has ended too.
    if (this.#isOpen) await Promise.allSettled([this.#calls.call("close", [])]);
    this.#terminate(closed);
    await this.#release?.();
  }

  /** Starts a worker from its URL, or else from the retained script. */
  async #start(): Promise<void> {
    try {
      await this.#launch(this.#spawn);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const { script } = this.#files;
      if (!script || !hasCode(error, LOAD_ERRORS)) throw thrown;
      this.#terminate(error);
      const url = URL.createObjectURL(script);
      await this.#launch(() => new Worker(url, { type: "module" }) as WorkerLike)
        .catch((second: RemudaError) => Promise.reject(hasCode(second, LOAD_ERRORS) ? error : second))
        .finally(() => URL.revokeObjectURL(url));
    }
  }

  async #launch(spawn: Spawn): Promise<void> {
    this.#startedAtMs = Date.now();
    let worker: WorkerLike;
    try {
      worker = spawn();
    } catch (thrown) {
      throw RemudaError.is(thrown) ? thrown : RemudaError.client("client/no-worker", String(thrown), thrown);
    }
    if (this.#spawned.has(worker))
      throw RemudaError.client("client/invalid-argument", "`worker` must return a new Worker on every call");
    this.#spawned.add(worker);
    this.#worker = worker;
    this.#post = batchCalls((calls) => this.#calls.trySend(calls, (data) => worker.postMessage(data)));
    this.halted = null;
    const isSilent = "no answer in 30 s; the script must call `serveTopics` or `serveMls`, or be `remuda/worker`";
    const giveUp = (): void => this.#broke(RemudaError.client("client/no-worker", isSilent));
    const deadline = spawn.isCustom || this.#files.script ? setTimeout(giveUp, START_MS) : undefined;
    this.#timer = deadline;
    const delta = new StatusDelta();
    worker.onmessage = ({ data }) => {
      clearTimeout(deadline);
      const messages = [data].flat().map((message) => delta.unpackMessage(message));
      for (const message of messages) if (this.#worker === worker) this.#receive(worker, message);
    };
    worker.onerror = (event) => {
      event.preventDefault?.();
      if (this.#worker === worker) this.#broke(RemudaError.client("client/no-worker", event.message));
    };
    this.#idempotent = await this.#calls.call("open", [plain(this.#facade.options)]);
    const loss = await this.#lossDetector?.opened();
    this.#isOpen = this.#worker === worker;
    this.#calls.resend();
    // The caller of `connect` adds its listeners first.
    if (loss) setTimeout(() => this.#facade.failure(loss));
  }

  #receive(worker: WorkerLike, message: WorkerMessage): void {
    switch (message.type) {
      case "script":
        this.#files.script ??= message.script;
        break;
      case "call":
        void respond(
          message,
          async () => plain(await invoke(this.#methods, message.name, message.args)),
          (reply) => worker.postMessage(reply),
        );
        break;
      case "listening":
        if (!this.#isOpen) this.#calls.resend();
        break;
      case "role":
        if (this.role === message.role) break;
        this.role = message.role;
        this.#facade.role(message.role);
        break;
      case "online":
        endBackoffs();
        break;
      case "gave-way":
        this.#failedTurns.add(message.refused);
        break;
      case "event":
        this.#up(0, message.event);
        break;
      case "failure":
        this.#facade.failure(new RemudaError(message.error));
        break;
      case "halted":
        this.#halt(new RemudaError(message.error));
        break;
      case "broken":
        this.#broke(new RemudaError(message.error));
        break;
      default:
        this.#calls.receive(message);
    }
  }

  #broke(error: RemudaError): void {
    // A failed `open` is handled by whoever awaits it.
    if (this.#isOpen && !this.isClosed) this.#recover(error);
    else this.#terminate(error);
  }

  #endIfSignedOut(): void {
    if (this.#end.signal.aborted || !this.#isSignedOut) return;
    const error = RemudaError.client("client/signed-out");
    this.#worker?.retire?.();
    if (this.#hasOpened) this.#recover(error);
    else this.#terminate(error);
  }

  get #isSignedOut(): boolean {
    const { session, options } = this.#facade;
    if (session?.hasEnded) return true;
    // A device that has only clients in memory knows no last user, so a sign-out there has only the name of the keys.
    const isUnnamed = !isDurable(options) && options.keyName !== undefined;
    return isUnnamed && session?.sessions.of(options.keyName as string).ending?.isOfKeys === false;
  }

  #recover(cause: RemudaError): void {
    // The worker takes a refused write for a lost database.
    const error = this.#isSignedOut ? RemudaError.client("client/signed-out") : cause;
    if (error.code === "store/evicted" && this.#isOpen) {
      this.#calls.reject(error, (call) => {
        const losses = (this.#losses.get(call) ?? 0) + 1;
        this.#losses.set(call, losses);
        return losses >= MAX_LOSSES && !/^(wait|stepMembership)$/.test(call.name);
      });
    }
    this.#terminate(error);
    this.#facade.failure(error);
    if (this.isClosed) return;
    if (error.remedy === "fix-request" || error.code === "store/newer-version") {
      this.#finish(error);
      this.#halt(error);
      return;
    }
    if (Date.now() - this.#startedAtMs >= HEALTHY_MS) this.#restarts = 0;
    const delayMs = ceilingMs(this.#restarts++, RESTARTS);
    this.#timer = setTimeout(() => void this.#restart(), delayMs);
    this.#awaitsRestart = true;
    this.#facade.restarting?.(error, Date.now() + delayMs);
  }

  async #restart(): Promise<void> {
    clearTimeout(this.#timer);
    this.#awaitsRestart = false;
    try {
      const { generation } = this;
      await this.#facade.prepare?.();
      // The page was suspended or the client was closed meanwhile.
      if (generation !== this.generation) return;
      await this.#start();
      await this.#facade.restarted();
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (hasCode(error, ["store/unavailable", "store/evicted"]))
        this.#calls.reject(error, ({ name }) => !PATIENT_CALLS.test(name));
      if (!this.#end.signal.aborted && error.code !== "client/suspended") this.#recover(error);
    }
  }

  #halt(error: RemudaError): void {
    this.halted = error;
    this.#facade.halted(error);
  }

  /** No worker will follow. */
  #finish(error: RemudaError): void {
    this.#end.abort(error);
    this.#calls.reject(error);
  }

  #terminate(error: RemudaError): void {
    const wasOpen = this.#isOpen;
    clearTimeout(this.#timer);
    this.#worker?.terminate();
    this.#worker = null;
    this.#isOpen = false;
    this.#awaitsRestart = false;
    this.generation += 1;
    // A call that may already have taken effect must not be repeated.
    this.#calls.reject(error, ({ name }) => (wasOpen ? !this.#idempotent.includes(name) : name === "open"));
  }
}
