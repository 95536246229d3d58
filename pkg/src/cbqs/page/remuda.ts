/**
 * The client that an application holds. This folder runs in the page, and reaches the worker only by messages.
 *
 * 1. `connect` creates a `Remuda`. `setup.ts` has the options of its worker, and `session.ts` its user, grant and keys.
 * 2. `open` starts the worker. Calls go to its method table, and its events become those of the client.
 * 3. `subscription.ts` reads the stored items, and `ticket.ts` follows an append until it is durable or has failed.
 * 4. A suspended page releases its connection, database and lock. It gets a new worker when it resumes.
 * 5. `halt` ends networking, and stored data stays readable. `close` ends the client.
 *
 * A feature sees a client only through `session.ts` and `port.ts`.
 */
import { type Access, openAccess } from "./access.js";
import { deadLetters } from "./dead-letter.js";
import type { DeadLetter } from "./dead-letter.js";
import { abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { authorTimeMs } from "../../common/message-id.js";
import { share } from "../../common/scheduling.js";
import type { Dismissal } from "./dismiss.js";
import { enqueue } from "./enqueue.js";
import type { ClientEvent, SignedEvent } from "../events.js";
import { EvidenceStore } from "./evidence.js";
import { Holdings } from "./holdings.js";
import { ItemIterator } from "../../runtime/items.js";
import type { ItemSource, Numbered } from "../../runtime/items.js";
import type { Spawn } from "../../runtime/supervisor.js";
import { Supervisor } from "../../runtime/supervisor.js";
import { UNKNOWN } from "../options.js";
import { authorError } from "../author-error.js";
import { answerForAuthors } from "./certificates.js";
import { type ConsumeOptions, consume } from "./consume.js";
import { acceptGap } from "./gap.js";
import { Delivery, GroupIterator, Groups } from "./group.js";
import type {
  DeadLetterRecord,
  DeliveryEvent,
  DeliveryStateEvent,
  GroupEvent,
  GroupName,
  GroupSpec,
  UndecryptableEvent,
} from "../group-types.js";
import type { PushListener } from "../../runtime/pushed.js";
import { LiveIterator } from "./live.js";
import { encryptingReasons } from "./reason-cipher.js";
import { Requests } from "./requests.js";
import { notePositions, positionOfRecord, withPosition } from "../messages/message.js";
import { LISTS, type Messages, type MessagesOptions, openMessages } from "../messages/messages.js";
import { NO_SHIFT, type Shift } from "./numbering.js";
import { type HistoryOptions, type Holding, Pager } from "./pager.js";
import { readerCalls } from "./reader-calls.js";
import { steppedSource } from "./stepped-source.js";
import { Subscription } from "./subscription.js";
import { TailIterator } from "./tail.js";
import { AppendTicket } from "./ticket.js";
import { UnsentAppends } from "./unsent-appends.js";
import { type CloseOptions, UnsentWork } from "../../runtime/unsent-work.js";
import { VoidAppends, type VoidHandler } from "./void.js";
import type { StreamMethods } from "../worker/methods.js";
import { invalid, toCount, toOptions, toU64 } from "../../common/arguments.js";
import { lockName } from "../../runtime/locks.js";
import { persistQuietly } from "../../runtime/page-life.js";
import type { ListPage } from "../list-types.js";
import { type PackedPage, unpack } from "../item-page.js";
import type { ClientPort } from "./port.js";
import { type Session, whileHeld } from "./session.js";
import { Setup } from "./setup.js";
import { newlyFailed, Statuses } from "../statuses.js";
import type {
  AppendEvent,
  AppendRecord,
  BatchEvent,
  Failure,
  FailureEvent,
  KeyEvent,
  PaintedRecord,
  ReceiptsEvent,
  Role,
  ConnectOptions,
  Status,
  SubscriptionSpec,
  TextRecord,
  TransitionEvent,
  GapEvent,
  Item,
} from "../types.js";

/** The events of a {@link Remuda}, by name. */
export interface RemudaEvents {
  status: CustomEvent<Status>;
  role: CustomEvent<Role>;
  batch: CustomEvent<BatchEvent>;
  receipts: CustomEvent<ReceiptsEvent>;
  signed: CustomEvent<SignedEvent>;
  transition: CustomEvent<TransitionEvent>;
  gap: CustomEvent<GapEvent>;
  append: CustomEvent<AppendEvent>;
  key: CustomEvent<KeyEvent>;
  "delivery-state": CustomEvent<DeliveryStateEvent>;
  undecryptable: CustomEvent<UndecryptableEvent>;
  group: CustomEvent<GroupEvent>;
  failure: CustomEvent<FailureEvent>;
}

/** Where an iterator starts among the stored items, and the signal that ends it. */
export interface SubscribeOptions {
  /** Hand out items after this one. Default 0: everything that is stored, then what comes. */
  after?: bigint | number;
  /** Ends the iterators with its reason. */
  signal?: AbortSignal;
}

/** Options of `Remuda.group` that control when deliveries are leased and acknowledged. */
export interface GroupOptions {
  /** Acknowledges a delivery that was not settled when the next one is asked for: what its loop did by then counts as done. Default false. */
  autoAck?: boolean;
  /** How many deliveries to lease before they are asked for, at most 1,024. Their leases run while they wait. Default 0. */
  prefetch?: number;
  /** Ends the iterator with its reason. */
  signal?: AbortSignal;
}

/** What keeps a database from being opened anew. */
const STORAGE: Record<string, Status["storage"]> = { "store/blocked": "blocked", "store/quota": "quota" };

/**
 * A stream, received, verified and kept by a worker. Made by `connect`.
 *
 * Events: `status`, `role`, `batch`, `receipts`, `transition`, `gap`, `append`, `key`, `delivery-state`, `undecryptable`, `group`, `failure`, each a
 * `CustomEvent` with its value as `detail`. Of several tabs on one
 * database one is the `owner` of the connection; all of them see the same items and the same events.
 */
export class Remuda extends Requests<RemudaEvents> implements AsyncDisposable {
  #status: Status = UNKNOWN;
  /** @internal The same in all clients that may see each other's data. */
  readonly identity: string;
  /** @internal */
  readonly setup: Setup;
  /** @internal */
  readonly worker: Supervisor<StreamMethods>;
  /** @internal What features know of the user, the grant, the keys and the storage. */
  readonly session: Session;
  /** @internal What features may ask of the worker. */
  readonly port: ClientPort;
  /** @internal Whether the endpoint has refused the user of this offline client. */
  readonly isRefused: boolean | undefined;
  /** @internal By their ids in the worker. */
  readonly openLists: Map<number, ListPage> = new Map();
  /** @internal */
  readonly statuses: Statuses = new Statuses();
  /** @internal */
  readonly lists: typeof LISTS = LISTS;
  readonly #holdings: Holdings;
  readonly #evidence: EvidenceStore;
  /** Who iterates over which tail. */
  readonly #listeners = new Map<string, Set<PushListener<PaintedRecord>>>();
  readonly #groups = new Groups((key, wanted) => {
    this.worker.call("want", [key, wanted]).catch((thrown) => this.#ended.signal.aborted || this.#fail(key, thrown));
  });
  readonly #onVoid: VoidHandler | null;
  #void: VoidAppends | undefined;
  /** How to end the iterators over groups, by key. */
  readonly #groupEnds = new Map<string, Set<(error: RemudaError | null) => void>>();
  /** Aborted when the client closes or halts: for what waits for an event. */
  #ended = new AbortController();
  /** The cause that the page gave to `halt`. Later workers get it too. */
  #haltedBy: RemudaError | undefined;
  /** The appends of this page that have not ended. */
  readonly #tickets = new Map<bigint, AppendTicket>();
  /** @internal Features add their own kinds of work. */
  readonly unsent: UnsentWork = new UnsentWork(() => this.#protectUnsent());
  readonly #appends = new UnsentAppends();
  /** @internal Whether the user has written while nothing could be sent. The leading tab notices all other writes. */
  hasWrittenOffline = false;
  /** Present once `close()` has begun to send the unsent work. */
  #draining: Promise<void> | undefined;

  /** @internal Use `connect`. */
  constructor(spawn: Spawn, options: ConnectOptions, wasm: () => Promise<WebAssembly.Module>) {
    super();
    share(this);
    const { onVoid = null } = options;
    this.setup = new Setup(options, wasm, (generation) =>
      this.#emit("key", { type: "key", state: "opened", generation, lastReadable: null, failure: null }),
    );
    this.session = this.setup.session;
    this.#evidence = new EvidenceStore(this.session.table("evidence"));
    const { database, user, context } = this.setup.options;
    const { isDurable } = this.session.store;
    this.identity = isDurable ? lockName(database, user, context) : lockName(user, context);
    this.worker = new Supervisor(spawn, {
      options: this.setup.options,
      session: this.session.stored,
      methods: { ...this.setup.methods, ...readerCalls(this), certificates: (name: string, argument: unknown) => answerForAuthors(this, name, argument), whenConfirmed: () => this.#whenConfirmed(), haltAsMoved: () => this.haltAsMoved() },
      event: (event: ClientEvent) => this.#happened(this.session.numbering?.raisedEvent(event) ?? event),
      role: (role) => this.#emit("role", role),
      failure: (error) => this.#fail(null, error),
      halted: (error) => this.#end(error),
      restarting: ({ code }, retryAtMs) => {
        const health = isDurable ? (STORAGE[code] ?? "recovering") : "memory";
        this.#setStatus({ ...this.#status, connection: "waiting", retryAtMs, transport: null, storage: health });
      },
      prepare: async () => {
        this.setup.options.isRestart = true;
        // Every lock name includes the empty part, so a later worker of this client finds no conflict.
        this.setup.options.route?.push("");
        await this.session.refresh?.();
      },
      restarted: async () => {
        if (this.#haltedBy) return this.halt(this.#haltedBy);
        if (this.#ended.signal.aborted) this.#ended = new AbortController();
        await this.#holdings.renew();
        this.#groups.announce(true);
        if (this.#tickets.size > 0) await this.worker.call("watch", [[...this.#tickets.keys()]]);
        this.#holdings.wake();
      },
    });
    this.port = this.worker as Supervisor as ClientPort;
    this.unsent.watch("appends", () => this.#appends.backlog);
    this.#onVoid = onVoid;
    this.isRefused = options.isRefused;
    this.#holdings = new Holdings({
      subscribe: (spec) => this.worker.call("subscribe", [spec]),
      unsubscribe: (key) => this.worker.call("unsubscribe", [key]),
      left: (key) => {
        // What is not followed any more can be settled no more.
        this.#groups.end(key);
        this.worker.call("unsubscribe", [key]).catch((thrown) => this.#ended.signal.aborted || this.#fail(key, thrown));
      },
    });
  }

  /** The state of connection, storage and subscriptions, as last reported. */
  get status(): Status {
    return this.#status;
  }

  /** The user and their current rights, in an object that emits `change`. Throws the reason of `signal`. */
  access(options: { signal?: AbortSignal } = {}): Promise<Access> {
    return abortable(options, async () => openAccess(this));
  }

  /**
   * The failures of this user and stream that carry `evidence`, oldest first. They survive a reload, and signing out deletes them.
   * Throws `client/key-store`, or the reason of `signal`.
   */
  evidence(options: { signal?: AbortSignal } = {}): Promise<(Failure & { evidence: Uint8Array<ArrayBuffer> })[]> {
    return abortable(options, () => this.#evidence.list());
  }

  /** @internal Whether the user was signed out, or turned out to be another. Views must then show nothing. */
  get hasLostUser(): boolean {
    const code = this.#status.halted?.code;
    // Memory storage ends with its client, so nothing that it takes can be sent under the first user's name.
    return code === "client/signed-out" || (code === "client/user-changed" && this.session.store.isDurable);
  }

  /** @internal Why the client makes no more requests, or null while it does. */
  get ended(): RemudaError | null {
    if (this.#status.halted) return RemudaError.fromFailure(this.#status.halted);
    return this.worker.isClosed ? RemudaError.client("client/closed") : null;
  }

  /** @internal Returns a lane's id or name unchanged, or throws. */
  checkLane(lane: string): string {
    return this.setup.lane(lane);
  }

  /** @internal Gives the other tabs the grant and keys that this one has just fetched. `grant` replaces the one that it opened with. */
  async shareAccess(grant?: Uint8Array): Promise<void> {
    await this.worker.call("shareAccess", grant ? [] : [this.session.grant]);
    if (grant) await this.worker.call("useGrant", [grant]);
  }

  /** Whether this tab holds the connection. A follower becomes the owner when the other tab ends; a tab that was put to rest begins again as either. */
  get role(): Role {
    return this.worker.role;
  }

  /** @internal */
  async open(): Promise<void> {
    try {
      if (this.#onVoid)
        this.#void = new VoidAppends(this.#onVoid, {
          resend: (entry) => this.worker.call("resend", [entry]),
          dismiss: (entry) => this.tryDismiss(entry),
          failed: (thrown) => this.#fail(null, thrown),
        });
      await this.worker.open();
    } catch (thrown) {
      await this.close();
      throw thrown;
    }
  }

  /**
   * Subscribes for as long as something iterates. Nothing happens before the first `next`; each iterator has its own place, and reads from
   * the database as fast as it is asked, so no consumer delays another or the network.
   *
   * Iterating ends when the client is closed. It throws, from `next`:
   * - `RemudaError` with the code that ended the subscription, after the last stored item: any `verify/…`, `protocol/…`, `decode/…`,
   *   `admission/…` or `evidence/…` code. What is stored stays, and the position does not move;
   * - `RemudaError` with a `store/…` code when the database refuses a read;
   * - `client/invalid-argument` when the lanes or the verification are not possible;
   * - the reason of `signal`, when that is aborted.
   */
  subscribe(spec: (SubscriptionSpec | { lanes: readonly string[] | "all"; verification?: never }) & SubscribeOptions & HistoryOptions): Subscription {
    const { after = 0n, signal, onGap, ...given } = toOptions(spec);
    const rest = this.setup.spec(given as Partial<SubscriptionSpec>);
    return new Subscription(
      this.#pager(rest, after, onGap),
      {
        spec: rest,
        worker: this.worker as Supervisor,
        session: this.session,
        acceptGap: (subscription, key, aborted) => acceptGap(this, subscription, key, [this.#ended.signal, aborted]),
      },
      after,
      signal,
    );
  }

  /**
   * Opens one lane as JSON messages, to append, iterate and page through. Iterating skips lane events and other records, and continues over gaps.
   * Throws `client/invalid-argument`.
   */
  async messages<T = unknown>(lane: string, options?: MessagesOptions<T>): Promise<Messages<T>> {
    return openMessages(this, lane, options);
  }

  /**
   * Records of a fast stream as they come, before any proof and before they are stored: to paint with. What a subscription of the same lanes brings
   * later confirms them. It begins with the first `next`, keeps nothing, and after a cut goes on with what comes then.
   *
   * Iterating ends when the client is closed. It throws, from `next`: `RemudaError` with the code that ended the tail, `client/invalid-argument`
   * when the lanes are not possible, and the reason of `signal`.
   */
  tail(options: { lanes: readonly string[] | "all"; signal?: AbortSignal }): TailIterator {
    toOptions(options);
    return new TailIterator(
      {
        acquire: () => this.#holdings.acquire({ lanes: options.lanes, verification: "none" }),
        release: (key) => this.#holdings.release(key),
        listen: (key, listener) => {
          if (this.#ended.signal.aborted) listener.ended(this.worker.halted);
          return addTo(this.#listeners, key, listener);
        },
      },
      options.signal,
    );
  }

  /**
   * Records of a fast stream twice: painted as they come, then verified and durable, or withdrawn. See {@link LiveIterator}.
   * `lanes` are verified by proofs, `"all"` by whole batches. Verified items are handed out after `after`, as by {@link subscribe}.
   *
   * It throws, from `next`, what {@link subscribe} and {@link tail} throw.
   */
  live(options: { lanes: readonly string[] | "all" } & SubscribeOptions): LiveIterator {
    const { lanes, after = 0n, signal } = toOptions(options);
    const spec: SubscriptionSpec = lanes === "all" ? { lanes, verification: "full-stream" } : { lanes, verification: "scoped-proofs" };
    const boundary = (key: string) => this.worker.call("boundary", [key]);
    return new LiveIterator(steppedSource(this.#pager(spec, after)), boundary, this.tail(signal ? { lanes, signal } : { lanes }), toU64(after, "after"), signal);
  }

  /**
   * Consumes a group of a standard stream (CIP-39 §11.2): each record is leased to one consumer at a time, until one acknowledges it. Iterators
   * over one group, of all tabs, share its deliveries. Each `next` leases one record, so a busy worker holds back no job.
   *
   * Every receipt of the group is verified, and where its chain was left is kept in the database. A record that cannot be read is not handed
   * out: `undecryptable` tells what became of it.
   *
   * Iterating ends when the client is closed. It throws, from `next`: `RemudaError` with the code that ended the subscription, any `verify/…`,
   * `protocol/…` or `provider/…` code, `provider/group-not-found` among them; `client/invalid-argument`; the reason of `signal`.
   */
  group(options: GroupName & GroupOptions): GroupIterator {
    const { lane, group, signal, autoAck = false, prefetch = 0 } = toOptions(options);
    const iterator: GroupIterator = new GroupIterator(
      {
        acquire: () => this.#holdings.acquire({ lane, group, verification: "group" }),
        release: (key) => this.#holdings.release(key),
        listen: (key, { pushed, ended }) => {
          if (this.#ended.signal.aborted) ended(this.worker.halted);
          const undo = [this.#groups.add(key, { pushed, wants: () => iterator.wants }), addTo(this.#groupEnds, key, ended)];
          return () => undo.forEach((one) => one());
        },
      },
      autoAck,
      signal,
      toCount(prefetch, "prefetch", 0),
      () => this.#groups.announce(),
    );
    return iterator;
  }

  /**
   * Runs `handler` for each job of a group, at most `concurrency` at a time, and extends each lease while its handler runs.
   * A handler that returns acknowledges its job. After one throws, the job is retried in a second, and each later wait is twice as long.
   * A handler may also settle its delivery itself.
   *
   * It resolves when the client is closed. It rejects with the error that ends the subscription, or with the reason of `signal`.
   * Either happens only after the running handlers have ended.
   */
  async consume(options: ConsumeOptions, handler: (delivery: Delivery) => unknown): Promise<void> {
    const { concurrency = 1 } = toOptions(options);
    if (typeof handler !== "function") throw invalid("handler", "a function", handler);
    const length = toCount(concurrency, "concurrency", 1);
    return consume(this, options, handler, length);
  }

  /**
   * The dead letters of a group, with their records: those that there are, then each as it dies, once, in every tab. They are kept in the database,
   * so `after` goes on behind the last that you are done with. Nothing is leased for it, and it needs only CONSUME, while {@link group} also needs ACKNOWLEDGE; to bring one
   * back needs REDRIVE.
   *
   * Iterating ends when the client is closed. After the last stored item, `next` throws the error that ended the
   * subscription: `provider/group-not-found`, or another `provider/…`, `verify/…`, `protocol/…`, `decode/…`,
   * `admission/…` or `evidence/…` code. It also throws a `store/…` code, `client/invalid-argument`, or the reason of
   * `signal`.
   */
  deadLetters(options: GroupName & SubscribeOptions): ItemIterator<DeadLetter> {
    const { lane, group, after = 0n, signal } = toOptions(options);
    const stored = steppedSource(this.#pager({ lane, group, verification: "dead-letters" }, after)) as ItemSource<Numbered> as ItemSource<DeadLetterRecord>;
    return new ItemIterator(deadLetters(this.session, stored, options, (over, more) => this.redrive(over, more)), after, signal);
  }

  /**
   * Puts a record into the outbox of the database, sealed where the stream is encrypted, and resolves once it is durable there: from then on it
   * is sent, as the same bytes under the same `messageId`, until its outcome is known, whatever becomes of this page. Offline too. What becomes
   * of it is said by the {@link AppendTicket}, by `append` events in every tab, and by {@link outbox} to whoever comes later.
   *
   * Records of one lane are sent in the order in which they were appended, unless they have `ordered: false`.
   * Each becomes one record. A retry that could store it twice fails with `outbox/outcome-unknown`. Only a fast stream of another provider can store one twice, under one `messageId`.
   *
   * Throws `RemudaError`, with nothing queued: `store/outbox-full`, another `store/…`, an `encryption/…`, `client/invalid-argument`,
   * `client/closed`, `client/stream-deleted`. `client/trap`, `store/evicted` or `store/unavailable` when the worker broke meanwhile, or the reason of `signal`: {@link outbox} says whether it is there.
   */
  async append(record: AppendRecord | TextRecord, options: { signal?: AbortSignal } = {}): Promise<AppendTicket> {
    if (this.#draining) throw RemudaError.client("client/closed");
    const ticket = await this.#appends.track(() => this.#append(record, options.signal, true));
    this.unsent.changed();
    this.noteWrite();
    return ticket;
  }

  /** @internal The user has made an append or an edit. */
  noteWrite(): void {
    this.hasWrittenOffline = this.#status.connection !== "open";
  }

  /** @internal As `append`, for a copy of work that its feature counts as unsent. */
  appendCopy(record: AppendRecord): Promise<AppendTicket> {
    return this.#append(record, undefined, false);
  }

  async #append(record: AppendRecord | TextRecord, signal: AbortSignal | undefined, isNew: boolean): Promise<AppendTicket> {
    if (this.#haltedBy?.code === "client/stream-deleted") throw this.#haltedBy;
    if (this.hasLostUser) throw this.ended;
    const hold = this.session.hold?.isActive ? this.session.hold : undefined;
    if (hold && this.ended && this.ended.code !== "client/stream-changed") throw this.ended;
    const storing = enqueue(this.worker, { heldBy: hold?.page, ...this.setup.record(record) }, authorTimeMs(this), signal);
    const { entry, messageId, isHeld } = await (hold ? whileHeld(hold, storing, isNew) : storing);
    if (isHeld) this.dispatchEvent(new Event("held"));
    const ticket = this.#tickets.get(entry) ?? new AppendTicket(entry, messageId);
    if (this.#ended.signal.aborted) ticket.reject(this.#ended.signal.reason);
    else this.#tickets.set(entry, ticket);
    if (ticket.state === "queued") this.#emit("append", { type: "append", entry, messageId, state: "queued", record: null, failure: null });
    return ticket;
  }

  /**
   * Deletes a `failed` entry of the outbox, or takes back a `queued` one. Once it has resolved, that entry is never sent.
   * Throws `client/already-sent` if the provider may have the record, which then stays in the outbox until its outcome is known.
   * Also throws the error that has ended the client, or the reason of `signal`.
   */
  async dismiss(entry: bigint, options: { signal?: AbortSignal } = {}): Promise<void> {
    const number = toU64(entry, "entry");
    await (await LISTS.loadCalls()).dismiss(this, number, options.signal);
  }

  /** @internal One attempt of `dismiss`. It does not wait for the leader, and leaves an entry that is on its way. */
  async tryDismiss(entry: bigint, options: { signal?: AbortSignal | undefined; keepsUncertain?: boolean } = {}): Promise<Dismissal> {
    const outcome = await this.worker.call("dismiss", [entry, options.keepsUncertain ?? false], options.signal);
    if (outcome === "sent" || outcome === "moved") return outcome;
    this.#appends.forget(entry);
    this.#settle(entry, (ticket) => {
      if (ticket.state === "void") ticket.reject(RemudaError.client("client/outcome-forgotten"));
    });
    return outcome;
  }

  /** `true` reports a network change: the client retries now and reopens connections that stay silent. Pages get it from `connect` already. Throws nothing. */
  online(isOnline: boolean): void {
    if (isOnline) this.worker.online(true);
  }

  /** @internal Emits a `failure`. */
  report(thrown: unknown): void {
    this.#fail(null, thrown);
  }

  /** @internal Ends networking. Stored data stays readable. */
  halt(thrown: unknown): Promise<void> {
    this.#haltedBy = RemudaError.from(thrown);
    return this.worker.call("halt", [this.#haltedBy.toFailure()]);
  }

  /** @internal Another tab has followed the stream to its successor. */
  async haltAsMoved(): Promise<void> {
    if (this.#haltedBy || this.ended) return;
    const error = RemudaError.client("client/stream-changed");
    this.report(error);
    await this.halt(error);
  }

  /** @internal The page is put to rest: it lets go of connection, database and lock. */
  suspend(): void {
    this.worker.suspend();
  }

  /** @internal Each one moves work that waits in memory to the outbox, and gives its callers any failure. */
  readonly beforeClose: Set<() => Promise<unknown>> = new Set();

  /** @internal The page is back. */
  resume(): void {
    this.worker.resume();
  }

  /**
   * Closes connection and database; iterators end, pending calls are rejected with `client/closed`. Another tab takes the connection over.
   * Closing twice is closing once.
   *
   * With memory storage it first sends the unsent appends, edits and queued files. It gives up after ten seconds without progress.
   * It then closes all the same, and throws `client/unsent-work` with their numbers. So it does for a failed append,
   * unless you have dismissed it or read its ticket's rejection.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    if (this.beforeClose.size > 0 && !options?.discard) await Promise.allSettled([...this.beforeClose].map((store) => store()));
    if (options?.discard || this.session.store.isDurable) return this.#shutDown();
    if (this.#draining) return void (await Promise.allSettled([this.#draining]));
    this.#appends.forgetReported();
    if (this.worker.isClosed || this.unsent.count === 0) return this.#shutDown();
    this.#draining = this.#drain();
    return this.#draining;
  }

  async #drain(): Promise<void> {
    if (this.#status.connection === "waiting") this.port.online(false);
    // The wait fails if the client halts or is closed meanwhile. The loss says what that has cost.
    await Promise.allSettled([this.unsent.drain((ms) => this.wait(ms))]);
    const loss = this.worker.isClosed ? null : this.unsent.loss;
    await this.#shutDown();
    if (loss) throw loss;
  }

  /** A browser may evict a site's data, and work that was stored offline has no other copy. */
  #protectUnsent(): void {
    const isOffline = this.#status.connection === "waiting" || globalThis.navigator?.onLine === false;
    if (isOffline && this.session.store.isDurable) persistQuietly(() => this.unsent.count > 0);
  }

  async #shutDown(): Promise<void> {
    const { isClosed } = this.worker;
    const closing = this.worker.close();
    if (!isClosed) this.#end(null);
    await closing;
  }

  /** `await using remuda = await connect(…)` closes it. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #whenConfirmed(): Promise<void> {
    if (!this.session.hold?.isActive) return;
    await abortable(this.#ended, () => new Promise((resolve) => this.addEventListener("confirmed", resolve)));
  }

  #pager(spec: SubscriptionSpec | GroupSpec, after: bigint | number, onGap?: HistoryOptions["onGap"]): Pager {
    const holding: Holding = {
      acquire: () => this.#holdings.acquire(spec),
      release: (key) => this.#holdings.release(key),
      watch: (key, changed) => this.#holdings.watch(key, changed),
      failure: (key) => {
        const status = this.statuses.get(key);
        return status?.state === "failed" ? status.failure : (this.#status.halted ?? null);
      },
      isClosed: () => this.worker.isClosed,
    };
    return new Pager(this, spec as SubscriptionSpec, holding, after, onGap);
  }

  /** @internal A deleted stream's items leave the device, which would otherwise look like a cleared database. */
  readonly explain = (thrown: unknown): never => {
    throw this.#haltedBy?.code === "client/stream-deleted" ? this.#haltedBy : thrown;
  };

  /** @internal The items of a page from the worker. That has erased the stored records of each order. Documents and files are the page's to delete. */
  receive(page: PackedPage, shift: Shift): Item[] {
    const items = notePositions(unpack(page), this.session);
    if (shift !== NO_SHIFT) for (const item of items) item.item = shift.raise(item.item);
    const detail = items.filter((item) => item.kind === "erasure-order" && item.records.length === 0);
    if (detail.length > 0) this.dispatchEvent(new CustomEvent("orders", { detail }));
    return items;
  }

  #happened(event: ClientEvent): void {
    switch (event.type) {
      case "committed":
        this.#holdings.committed(event.key, event.lastItem);
        return;
      case "status": {
        const failed = newlyFailed(this.#status, event.status);
        this.#setStatus(event.status);
        for (const key of failed) this.#holdings.wake(key);
        // A new lane set inherits items without a commit.
        for (const { key, boundary } of event.status.subscriptions) if (boundary) this.#holdings.committed(key, boundary.lastItem);
        this.#endFailedGroups();
        return;
      }
      case "followed":
      case "floor":
      case "presence":
      case "outbox":
      case "held":
        this.dispatchEvent(new CustomEvent(event.type, { detail: event }));
        return;
      case "grant":
        this.session.grant = event.grant;
        this.session.setSuspended(false);
        this.dispatchEvent(new CustomEvent(event.type));
        return;
      case "grant-suspended":
        this.session.setSuspended(true);
        return;
      case "received-key":
        this.session.addDataKey(event.dataKey);
        return;
      case "forgotten":
        this.#settle(event.entry, (ticket) => ticket.reject(RemudaError.client("client/outcome-forgotten")));
        return;
      case "painted":
        // Only documents need the signer, so an application's copy of the record does not list it.
        Object.defineProperty(event.record, "signer", { value: event.signer });
        for (const listener of this.#listeners.get(event.key) ?? []) listener.pushed(event.record);
        return;
      case "tail-failed": {
        const error = RemudaError.fromFailure(event.failure);
        for (const listener of [...(this.#listeners.get(event.key) ?? [])]) listener.ended(error);
        return;
      }
      case "void":
        this.#void?.told(event.appends);
        return;
      case "delivery":
        this.#deliver(event);
        return;
      case "delivery-state":
        this.#groups.told(event);
        break;
      case "group":
        if (event.config === null) this.#groups.end(event.key);
        break;
      case "append": {
        const append = withPosition(event, this.session);
        this.#settle(append.entry, (ticket) => ticket.take(append));
        this.#emit("append", append);
        return;
      }
      case "evidence":
        this.#keepEvidence(event.failure);
        return;
      case "failure":
        this.#keepEvidence(event.failure);
        break;
    }
    this.#emit(event.type, event);
  }

  #deliver({ type: _, key, leaseMs, receivedAtMs, ...record }: DeliveryEvent): void {
    const decide: ConstructorParameters<typeof Delivery>[1] = (decision, signal) =>
      this.worker.call("decide", [key, record.lease, decision], signal);
    record.position = positionOfRecord(record, this.session);
    const delivery = new Delivery(record, encryptingReasons(this.session, record.sequence, decide), Number(leaseMs ?? Infinity), receivedAtMs);
    if (!record.isRefused) return this.#groups.hand(key, delivery);
    this.#groups.pass(key, delivery);
    this.report(authorError("client/author-rejected", `${record.authorship}, a job in lane ${record.lane}`));
    delivery.reject(`author: ${record.authorship}`).catch((thrown: unknown) => this.ended || this.report(thrown));
  }

  #endFailedGroups(): void {
    for (const { key, state, failure } of this.#status.subscriptions) {
      if (state !== "failed" || !failure) continue;
      for (const end of [...(this.#groupEnds.get(key) ?? [])]) end(RemudaError.fromFailure(failure));
    }
  }

  #settle(entry: bigint, settle: (ticket: AppendTicket) => void): void {
    const ticket = this.#tickets.get(entry);
    if (!ticket) return;
    settle(ticket);
    if (ticket.hasEnded) this.#tickets.delete(entry);
  }

  #setStatus(status: Status): void {
    this.#status = status;
    if (status.connection === "open") this.hasWrittenOffline = false;
    this.statuses.update(status);
    this.#protectUnsent();
    this.#emit("status", status);
  }

  /** Ends every ticket and iterator: with the error that halted the client, or without one when it was closed. */
  #end(error: RemudaError | null): void {
    const reason = error ?? RemudaError.client("client/closed");
    this.#ended.abort(reason);
    for (const ticket of this.#tickets.values()) ticket.reject(reason);
    this.#tickets.clear();
    for (const listeners of [...this.#listeners.values()]) for (const listener of [...listeners]) listener.ended(error);
    for (const ends of [...this.#groupEnds.values()]) for (const end of [...ends]) end(error);
    this.#groups.end();
    const halted = error?.toFailure() ?? null;
    const subscriptions = this.#status.subscriptions.map((it) => (halted && it.state !== "failed" ? { ...it, state: "failed" as const, failure: halted } : it));
    this.#setStatus({ ...this.#status, connection: "closed", retryAtMs: null, transport: null, subscriptions, halted });
    this.#holdings.wake();
  }

  #fail(key: string | null, thrown: unknown): void {
    this.#happened({ type: "failure", key, failure: RemudaError.from(thrown).toFailure() });
  }

  #keepEvidence({ evidence, ...failure }: Failure): void {
    if (evidence) this.#evidence.add({ ...failure, evidence }, () => this.hasLostUser).catch((thrown) => this.#fail(null, thrown));
  }

  #emit<Name extends keyof RemudaEvents>(type: Name, detail: RemudaEvents[Name]["detail"]): void {
    this.dispatchEvent(new CustomEvent(type, { detail }));
  }
}

/** Adds to a set of a map; call what it returns to take it out. */
function addTo<T>(map: Map<string, Set<T>>, key: string, value: T): () => void {
  const set = map.get(key) ?? new Set();
  map.set(key, set.add(value));
  return () => {
    if (set.delete(value) && set.size === 0) map.delete(key);
  };
}
