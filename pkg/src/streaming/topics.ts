/** The page's side of topics. */
import type { Abortable } from "../common/abort.js";
import { invalid, toBytes, toHex, toLimit, toOptions, toPayload, toText, toU64, toUrl } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { type Failure, hasCode } from "../common/failure.js";
import { isDurable } from "../keys/user-store.js";
import type { Methods } from "../runtime/rpc.js";
import { Source, commonOptions } from "../runtime/source.js";
import { userOfToken } from "../runtime/source-user.js";
import type { SourceEvents } from "../runtime/source.js";
import type { Supervisor, WorkerLike } from "../runtime/supervisor.js";
import type { PruneOptions, Usage } from "../runtime/retention.js";
import { retention } from "../runtime/retention.js";
import { persistQuietly } from "../runtime/page-life.js";
import type { CloseOptions } from "../runtime/unsent-work.js";
import { UnsentSends } from "./unsent-sends.js";
import type { TopicsMethods } from "./methods.js";
import type { ReadableIterator } from "../runtime/readable.js";
import { Reader } from "./reader.js";
import type { NewMessage } from "./processor.js";
import type {
  CancelledTopics,
  CatchUpSnapshot,
  DeliveryCursor,
  GrpcStatus,
  Message,
  MessagesOptions,
  Rejection,
  ReplayOptions,
  RewoundTopic,
  Topic,
  TopicKind,
  TopicsOptions,
  TopicsStatus,
  UnfinishedTopic,
  UnsentEntry,
} from "./types.js";

/** How often a reader looks for what another tab wrote. */
const POLL_MS = 250;

const KINDS: Record<TopicKind, { tag: string; lengths: number[] }> = {
  group: { tag: "00", lengths: [16, 32] },
  welcome: { tag: "01", lengths: [32] },
  identity: { tag: "02", lengths: [32] },
};

/** The topic of a group (16 or 32 bytes), or of the welcomes or identity of an installation or inbox (32 bytes). Throws `client/invalid-argument`. */
export function topicOf(kind: TopicKind, identifier: Uint8Array | string): Topic {
  if (!Object.hasOwn(KINDS, kind)) throw invalid("kind", '"group", "welcome" or "identity"', kind);
  const { tag, lengths } = KINDS[kind];
  const hex = typeof identifier === "string" ? toHex(identifier) : bytesToHex(toBytes(identifier, "identifier", "hex or a Uint8Array"));
  const isHex = /^[0-9a-f]*$/.test(hex);
  if (isHex && lengths.includes(hex.length / 2)) return tag + hex;
  const actual = isHex ? `has ${hex.length / 2}` : "is not hexadecimal";
  throw RemudaError.client("client/invalid-argument", `the id of this ${kind} topic must have ${lengths.join(" bytes or ")} bytes, but ${actual}`);
}

/** A message can expire after the worker has read it. The filter never sees such a message (STR-103). */
function isWanted(message: Message, filter: MessagesOptions["filter"]): boolean {
  const hasDisappeared = (message.disappearsAtMs ?? Infinity) <= Date.now();
  return !hasDisappeared && (!filter || filter(message));
}

/** A sync ended with something left: what, and why. */
export class SyncIncompleteError extends RemudaError {
  constructor(readonly unfinished: UnfinishedTopic[]) {
    const isBlocked = unfinished.every(({ cause }) => cause === "blocked");
    super({
      code: isBlocked ? "sync/blocked" : "sync/incomplete",
      remedy: isBlocked ? "surface" : "retry",
      rule: "STR-043",
      meaning: `${unfinished.length} topics are not processed through their heads; what is durable of them stays.`,
    });
  }
}

/** The events of {@link Topics}, by name. */
export interface TopicsEvents extends SourceEvents<TopicsStatus> {
  /** `dependency` names the rows that a blocked envelope needs. `through` is 0 for a welcome pointer's destination. */
  failure: CustomEvent<Failure & { grpc?: GrpcStatus; dependency?: { topic: Topic; through: bigint } }>;
  cancelled: CustomEvent<CancelledTopics>;
  /** Only with MLS: the backend was restored, or has deleted rows. */
  rewound: CustomEvent<RewoundTopic>;
  /** Some tab has deleted a message. The `id` is null after `prune`. */
  deleted: CustomEvent<{ type: "deleted"; id: string | null }>;
}

/**
 * The topics of one database. Made by `openTopics`.
 *
 * What is followed is in the database, so it goes on after any restart; one tab has the streams, and every tab can do everything.
 */
export class Topics extends Source<TopicsStatus, TopicsEvents> {
  readonly #worker = this.supervisor as Supervisor<TopicsMethods>;
  /** The groups of the active consumer. */
  #scope: readonly Topic[] | null = null;
  /** Settles when the last iterator of `messages` that was ended has released its lease. */
  #released: Promise<unknown> = Promise.resolve();
  #syncs = 0;
  readonly #sends = new UnsentSends();
  /** Present once `close()` has begun to wait for the sends. */
  #draining: Promise<void> | undefined;

  /** @internal Use `openTopics`. */
  static async open({ worker, authorization, appVersion, movedFrom, ...options }: TopicsOptions, processorOptions: object = {}, processorMethods: Methods = {}): Promise<Topics> {
    if (typeof worker !== "function") throw invalid("worker", "a function that returns a new Worker", worker);
    // A Node thread has locks of its own, and a folder that no other client can open.
    const isThread = "isThread" in worker;
    const spawn = (): WorkerLike => {
      if (!isThread && !globalThis.navigator?.locks) throw RemudaError.client("client/no-locks");
      return worker() as WorkerLike;
    };
    const common = { ...commonOptions(options), ...(movedFrom !== undefined && { movedFrom: toUrl(movedFrom, "movedFrom") }) };
    // Nobody can sign out of a folder that only these topics open.
    if (isThread) common.userSession = undefined;
    else ({ user: common.user, authorization } = await userOfToken(common, { ...options, authorization }));
    const [token, methods] = typeof authorization === "function" ? [{ hasTokenFunction: true }, { authorization }] : [{ authorization }, {}];
    const topics = new Topics(Object.assign(spawn, { isCustom: true, factory: worker }), { ...common, ...processorOptions, ...token, appVersion }, { ...processorMethods, ...methods });
    return topics.start(options);
  }

  /** @internal For processors that add methods to the worker. */
  get worker(): Supervisor {
    return this.supervisor;
  }

  /** Receives and processes these topics from now on. Groups that are joined or created are followed by themselves. */
  follow(topics: readonly Topic[], options: Abortable = {}): Promise<void> {
    return this.#worker.call("follow", [topics], options.signal);
  }

  /** Receives them no longer, groups that we are in included. What is durable of them stays. */
  unfollow(topics: readonly Topic[], options: Abortable = {}): Promise<void> {
    return this.#worker.call("unfollow", [topics], options.signal);
  }

  /** How far every topic is that is followed. A follower asks the leader, and without an answer reports the stored positions. */
  catchUp(options: Abortable = {}): Promise<CatchUpSnapshot> {
    return this.#worker.call("catchUp", [], options.signal);
  }

  /**
   * Processes topics through the heads that the backend has now, groups that are joined on the way included. Default: all that is followed,
   * within a minute.
   *
   * Throws {@link SyncIncompleteError}, `sync/blocked` where everything that is left waits for something. Aborting `signal` also stops its queries.
   */
  async sync({ topics, timeoutMs, ...abort }: { topics?: readonly Topic[]; timeoutMs?: number } & Abortable = {}): Promise<void> {
    const id = ++this.#syncs;
    const unfinished = await this.#worker.call("sync", [topics ?? null, toLimit(timeoutMs), id], abort.signal).catch((thrown: unknown) => {
      // This call fails only if the worker has ended, and its sync with it.
      if (abort.signal?.aborted) void Promise.allSettled([this.#worker.call("abortSync", [id])]);
      throw thrown;
    });
    if (unfinished.length > 0) throw new SyncIncompleteError(unfinished);
  }

  /**
   * The next messages for the application, of every tab and every run of it: each is acknowledged when the one after it is asked for, and
   * comes again if that never happens.
   *
   * One iterator per database can be active. Throws, from `next`: `delivery/already-active`; `delivery/not-owner` when this tab was asleep for
   * so long that another one took over; a `store/…` code; the reason of `signal`.
   */
  messages(options: MessagesOptions = {}): ReadableIterator<Message> {
    return new Reader((signal) => this.#messages({ ...options, signal }), options.signal);
  }

  async *#messages({ groups, filter, signal }: MessagesOptions): AsyncGenerator<Message, void, undefined> {
    const worker = this.#worker;
    await this.#released;
    signal?.throwIfAborted();
    let generation = worker.generation;
    let released!: () => void;
    const release = new Promise<void>((resolve) => (released = resolve));
    // `return()` and a signal end the waiting at once, so the next iterator may start before this one has released its lease.
    let isYielding = false;
    const ending = (): void => {
      if (!isYielding) this.#released = release;
    };
    signal?.addEventListener("abort", ending);
    void release.then(() => signal?.removeEventListener("abort", ending));
    await worker.call("consume", [groups ?? null]).catch((thrown: unknown) => {
      released();
      throw thrown;
    });
    this.#scope = groups ?? null;
    try {
      let done: bigint | undefined;
      /** A message that was handled, but whose acknowledgement met an expired lease. */
      let handled: bigint | undefined;
      while (!worker.isClosed) {
        signal?.throwIfAborted();
        // A restarted worker takes the lease again, and repeats the message that was not acknowledged.
        if (generation !== worker.generation) {
          [generation, done] = [worker.generation, undefined];
          await worker.call("consume", [this.#scope, true]);
          generation = worker.generation;
        }
        const message: Message | null = await worker.call("next", [done]).catch(async (thrown: unknown) => {
          if (generation !== worker.generation) return null;
          if (RemudaError.from(thrown).code !== "delivery/not-owner") throw thrown;
          await worker.call("consumeAgain", [this.#scope]).catch((refusal: RemudaError) => {
            if (generation === worker.generation) throw refusal.code === "delivery/already-active" ? thrown : refusal;
          });
          handled = done ?? handled;
          return null;
        });
        done = undefined;
        if (!message) {
          await this.#more(signal);
          continue;
        }
        // Whoever breaks off or throws here has not asked for the next one.
        signal?.throwIfAborted();
        isYielding = true;
        if (message.deliveryCursor.deliverySequence !== handled && isWanted(message, filter)) yield message;
        isYielding = false;
        done = message.deliveryCursor.deliverySequence;
      }
    } catch (thrown) {
      if (!this.#worker.isClosed) throw thrown;
    } finally {
      this.#released = release;
      const isHeld = !worker.isClosed && generation === worker.generation;
      await (isHeld ? worker.call("release", []) : Promise.resolve()).finally(released);
    }
  }

  /** Wants messages of other groups from the next one on; null: of every group. Of the iterator that is active. */
  async setScope(groups: readonly Topic[] | null, options: Abortable = {}): Promise<void> {
    await this.#worker.call("setScope", [groups], options.signal);
    this.#scope = groups;
  }

  /**
   * Retained messages behind a cursor, then those that come. Independent of {@link messages} and of other readers: the application keeps the
   * cursor. Throws, from `next`: `delivery/cursor-database`, `delivery/cursor-range`; a `store/…` code; the reason of `signal`.
   */
  replay(options: ReplayOptions = {}): ReadableIterator<Message> {
    return new Reader((signal) => this.#replay({ ...options, signal }), options.signal);
  }

  async *#replay(options: ReplayOptions): AsyncGenerator<Message, void, undefined> {
    const { databaseId } = options.from ?? (await this.#head());
    yield* this.#read({ databaseId, deliverySequence: options.from?.deliverySequence ?? 0n }, null, options);
  }

  /** Everything that is deliverable now, and the cursor behind it: `replay({ from: cursor })` goes on without a gap or a repetition. */
  async history(options: MessagesOptions = {}): Promise<{ messages: ReadableIterator<Message>; cursor: DeliveryCursor }> {
    const cursor = await this.#head();
    const read = (signal: AbortSignal) => this.#read({ ...cursor, deliverySequence: 0n }, cursor.deliverySequence, { ...options, signal });
    return { messages: new Reader(read, options.signal), cursor };
  }

  async *#read({ databaseId, deliverySequence }: DeliveryCursor, through: bigint | null, { groups, filter, signal }: MessagesOptions) {
    let after = toU64(deliverySequence, "deliverySequence");
    // A page may be older than a deletion (STR-102).
    const deleted = new Set<string | null>();
    const end = new AbortController();
    this.addEventListener("deleted", ({ detail }) => deleted.add(detail.id), { signal: end.signal });
    try {
      while (!this.#worker.isClosed && (through === null || after < through)) {
        signal?.throwIfAborted();
        deleted.clear();
        const page: { messages: Message[]; after: bigint } = await this.#worker.call("replay", [toText(databaseId, "databaseId"), after, groups ?? null]);
        for (const message of page.messages) {
          if (deleted.has(null)) break;
          after = message.deliveryCursor.deliverySequence;
          if (through !== null && after > through) return;
          if (!deleted.has(message.id) && isWanted(message, filter)) yield message;
        }
        if (deleted.has(null)) continue;
        if (page.messages.length === 0 && page.after === after) {
          if (through !== null) return;
          await this.#more(signal);
        }
        after = page.after;
      }
    } finally {
      end.abort();
    }
  }

  /** Waits for more messages, or throws why none will come. */
  #more(signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    if (this.failure) throw RemudaError.fromFailure(this.failure);
    return this.changed(POLL_MS, signal);
  }

  async #head(): Promise<DeliveryCursor> {
    const { databaseId, lastItem } = await this.#worker.call("standing", []);
    return { databaseId, deliverySequence: lastItem };
  }

  /**
   * Has the processor prepare a message and publishes it: in the database first, in the order of its group, as the same bytes until it is
   * known what came of it. Resolves when it is in the database.
   */
  async send(group: Topic, content: Uint8Array, options: Abortable = {}): Promise<{ number: bigint }> {
    return this.queue(group, () => this.#worker.call("send", [toText(group, "group"), toPayload(content, "content")], options.signal));
  }

  /** @internal Runs a call that queues one of the application's sends. */
  async queue(group: Topic, call: () => Promise<bigint>): Promise<{ number: bigint }> {
    if (this.#draining) throw RemudaError.client("client/closed");
    const number = await call();
    if (!isDurable(this.status)) this.#sends.add(group, number);
    else persistQuietly(() => globalThis.navigator?.onLine === false);
    return { number };
  }

  /** @internal Passes on the wait for a send's outcome. `close()` does not report a refusal again. */
  async outcome(group: Topic, number: bigint, confirmation: Promise<void>): Promise<void> {
    await confirmation.catch((error: RemudaError) => {
      if (hasCode(error, ["send/backend-refused", "send/processor-refused"])) this.#sends.forget(group, BigInt(number));
      throw error;
    });
    this.#sends.forget(group, BigInt(number));
  }

  /**
   * Ends the topics in this tab. Iterators end, and pending calls are rejected with `client/closed`. Closing twice is closing once.
   *
   * With memory storage it first waits for the unconfirmed sends, and gives up after ten seconds without progress.
   * It then closes all the same, and throws `client/unsent-work` with their number.
   */
  override async close(options: CloseOptions = {}): Promise<void> {
    if (this.#draining && !options?.discard) return void (await Promise.allSettled([this.#draining]));
    if (options?.discard || this.#sends.isEmpty || this.#worker.isClosed) return super.close();
    this.#draining = this.#drain().finally(() => super.close());
    return this.#draining;
  }

  async #drain(): Promise<void> {
    const loss = await this.#sends.drain((group) => this.outbox(group)).catch((thrown: unknown) => (this.#worker.isClosed ? null : thrown));
    if (loss) throw loss;
  }

  /**
   * Waits until a message came back in order and was applied. Throws `send/published-unconfirmed` or `send/unconfirmed` when time runs out,
   * which ends nothing but the waiting; `send/backend-refused`, `send/processor-refused` and `send/cancelled`; `misuse/argument` for a number that `send` never gave.
   */
  async confirmed(group: Topic, number: bigint, { timeoutMs, ...abort }: { timeoutMs?: number } & Abortable = {}): Promise<void> {
    return this.outcome(group, number, this.#worker.call("confirmed", [toText(group, "group"), toU64(number, "number"), toLimit(timeoutMs)], abort.signal));
  }

  /** The sends of a group that are not applied or refused yet, in order. They survive a reload. */
  async queued(group: Topic, options: Abortable = {}): Promise<{ number: bigint; content: Uint8Array }[]> {
    const open = (await this.outbox(group, options)).filter(({ state }) => state === "waiting" || state === "sending");
    return open.map(({ number, content }) => ({ number, content }));
  }

  /** The unconfirmed sends of a group, in order. A refused send stays here with its content until it is dismissed. */
  async outbox(group: Topic, options: Abortable = {}): Promise<UnsentEntry[]> {
    return this.#worker.call("outbox", [toText(group, "group")], options.signal);
  }

  /** Cancels a `waiting` send and deletes its content. Resolves to false for any other, because the backend may have it. */
  async cancel(group: Topic, number: bigint, options: Abortable = {}): Promise<boolean> {
    return this.#worker.call("cancel", [toText(group, "group"), toU64(number, "number")], options.signal);
  }

  /** Deletes the content of a refused send. Other sends are not affected. */
  async dismiss(group: Topic, number: bigint, options: Abortable = {}): Promise<void> {
    return this.#worker.call("dismiss", [toText(group, "group"), toU64(number, "number")], options.signal);
  }

  /** Installs a group that this client made. Throws `store/conflict` when it is there already. */
  async createGroup(
    group: Topic,
    created: { state: Uint8Array; epoch?: bigint; messages?: (NewMessage & { id: string })[] },
    options: Abortable = {},
  ): Promise<void> {
    return this.#worker.call("createGroup", [toText(group, "group"), created], options.signal);
  }

  /** The envelopes of a topic that were rejected for good. */
  async rejections(topic: Topic, options: Abortable = {}): Promise<Rejection[]> {
    return this.#worker.call("rejections", [toText(topic, "topic")], options.signal);
  }

  /** Makes messages of an accepted history deliverable, those that are new. Resolves to how many were. */
  importMessages(messages: readonly (NewMessage & { id: string; group: Topic })[], options: Abortable = {}): Promise<number> {
    return this.#worker.call("importMessages", [messages], options.signal);
  }

  /** Deletes the oldest messages, acknowledged or not, and resolves to their count. `through` is a `deliverySequence`. */
  async prune(options: Omit<PruneOptions, "olderThanMs">): Promise<number> {
    return this.#worker.call("prune", [retention(options)], options?.signal);
  }

  /** The stored messages. */
  usage(options: Abortable = {}): Promise<Usage> {
    return this.#worker.call("usage", [], options.signal);
  }

  /** Deletes a message: no reader gets it any more, and no copy of it comes back. */
  async deleteMessage(id: string, options: Abortable = {}): Promise<void> {
    return this.#worker.call("deleteMessage", [toText(id, "id")], options.signal);
  }
}

export async function openTopics(options: TopicsOptions): Promise<Topics> {
  return Topics.open(toOptions(options));
}
