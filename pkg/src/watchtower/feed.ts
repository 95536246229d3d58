import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { toBytes, toLimit, toOptions, toText, toU64 } from "../common/arguments.js";
import { tokenFunction } from "../common/authorization.js";
import type { ItemIterator } from "../runtime/items.js";
import { lockName } from "../runtime/locks.js";
import { Source, commonOptions } from "../runtime/source.js";
import { userOfFeed, userOfToken } from "../runtime/source-user.js";
import type { Profile } from "../common/profile.js";
import type { SourceEvents } from "../runtime/source.js";
import type { PruneOptions, Usage } from "../runtime/retention.js";
import { retention } from "../runtime/retention.js";
import type { Spawn, Supervisor } from "../runtime/supervisor.js";
import { spawnWorker } from "../feeds/spawn.js";
import { filterText } from "./filter.js";
import type { CustomFeedOptions, FeedQuery } from "./reader.js";
import { readFeed } from "./reader.js";
import type { FeedMethods } from "../feeds/feed-methods.js";
import type { Epoch } from "../feeds/shared-epochs.js";
import type { ItemsOptions } from "../runtime/source-types.js";
import type { CursorTooOld, FeedItem, FeedOptions, FeedStanding, FeedStatus, TooOldChoice } from "./types.js";

/** How long the leader may take to report that it has a key. */
const STATUS_MS = 2_000;
/** A frozen tab never releases its lock, so the leader asks for the key itself after this long. */
const LOCK_MS = 10_000;

/** The events of a {@link Feed}, by name. */
export interface FeedEvents extends SourceEvents<FeedStatus> {
  /** Messages wait for the content key of this epoch: {@link Feed.giveKey} or {@link Feed.skipEpoch}. */
  "access-required": CustomEvent<{ keyEpoch: bigint }>;
  /** The position is no longer retained: {@link Feed.choose}. */
  "cursor-too-old": CustomEvent<CursorTooOld>;
  /** The publisher signed two messages for one sequence: a file to show to others, null where this database has not both. */
  equivocation: CustomEvent<{ evidence: Uint8Array | null }>;
}

/**
 * A Watchtower feed, pulled, verified and kept by a worker. Made by `openFeed`.
 *
 * An answer that is refused stops the feed: what was verified before it is stored, the position stays, and `retry` asks again.
 */
export class Feed extends Source<FeedStatus, FeedEvents> {
  readonly #worker = this.supervisor as Supervisor<FeedMethods>;
  #lockName = "";
  /** @internal Set by `FeedAccess.unlock`. Gives the feed a newer key for an epoch whose messages do not open. */
  renewKey: ((keyEpoch: bigint) => Promise<void>) | null = null;

  /** @internal Use `openFeed`. */
  static async open(options: FeedOptions | CustomFeedOptions, spawn: Spawn = spawnWorker, folder?: Profile): Promise<Feed> {
    const { stream, start = "floor", schedule = [], filter, mode = "pull", cadence, whenTooOld } = toOptions(options);
    const read = "read" in options ? options.read : undefined;
    const common = commonOptions({ endpoint: "custom:", ...options }, undefined, folder);
    const address = { ...common, movedFrom: options.movedFrom };
    const signedIn = folder ? { ...options, user: common.user } : await userOfToken(address, options);
    const authorization = tokenFunction(signedIn);
    const isPinned = Array.isArray(schedule) && schedule.length > 0;
    const user = isPinned ? signedIn.user : await userOfFeed({ ...address, user: signedIn.user }, String(stream), folder);
    const keys = [options.keys ?? []].flat();
    // Part of the options, so that a restarted worker has every key.
    const epochs: Epoch[] = [];
    const keepEpoch = (epoch: Epoch): void => {
      const known = epochs.findIndex(({ keyEpoch }) => keyEpoch === epoch.keyEpoch);
      epochs[known < 0 ? epochs.length : known] = epoch;
    };
    const feed = new Feed(spawn, {
      kind: "Feed",
      ...common,
      user,
      hasReader: Boolean(read),
      hasToken: Boolean(authorization),
      stream,
      start,
      schedule,
      keys,
      epochs,
      openedAtMs: Date.now(),
      mode,
      ...(filter && { filter: filterText(filter) }),
      ...(cadence && { cadence: { leastMs: toMs(cadence.leastMs, "cadence.leastMs"), mostMs: toMs(cadence.mostMs, "cadence.mostMs") } }),
      ...(whenTooOld && { whenTooOld }),
    }, read ? { keepEpoch, read: (query: FeedQuery) => readFeed(read, query) } : { keepEpoch, ...(authorization && { authorization }) });
    feed.#lockName = lockName(options.database ?? "remuda", `${user}`, String(stream), "key");
    await feed.start(options);
    feed.#repeatMissedEvents();
    return feed;
  }

  /** A tab that opens while the leader waits for the application has missed the event that says so. */
  #repeatMissedEvents(): void {
    const seen = new Set<string>();
    const emit = (): void => {
      const { state, missingEpochs, cursorTooOld } = this.status;
      const type = state === "awaiting-key" ? "access-required" : "cursor-too-old";
      const all = state === "awaiting-key" ? missingEpochs.map((keyEpoch) => ({ keyEpoch })) : [cursorTooOld];
      if (!isWaiting() || seen.has(type)) return;
      for (const detail of all) this.dispatchEvent(new CustomEvent(type, { detail: { type, ...detail } }));
    };
    const isWaiting = (): boolean => ["awaiting-key", "cursor-too-old"].includes(this.status.state);
    // The caller of `openFeed` adds its listeners first.
    const look = (): void => void (isWaiting() && setTimeout(emit));
    for (const type of ["access-required", "cursor-too-old"] as const) this.addEventListener(type, () => seen.add(type));
    this.addEventListener("status", look);
    look();
  }

  /**
   * Verified messages and gaps in order, each stored before it is handed out. Iterators are independent of each other.
   *
   * Iterating ends when the feed is closed. It throws, from `next`: `RemudaError` with the `watchtower/…` or `store/…` code that stopped
   * the feed, after the last stored item; or the reason of `signal`.
   */
  items(options: ItemsOptions = {}): ItemIterator<FeedItem> {
    return this.iterate(options, (after, maxBytes) => this.read(after, maxBytes));
  }

  /** Stored items after one, about `maxBytes` of them. Throws `RemudaError`: `client/closed`, a `store/…` code. */
  async read(after: bigint | number, maxBytes: number, options: Abortable = {}): Promise<FeedItem[]> {
    const read = (): Promise<FeedItem[]> => this.#worker.call("read", [toU64(after, "after"), toLimit(maxBytes)], options.signal);
    const items = await read();
    const { renewKey } = this;
    const stale = items.flatMap((item) => (item.kind === "message" && item.unopened === "watchtower/aead" ? (item.keyEpoch ?? []) : []));
    if (!renewKey || stale.length === 0) return items;
    await abortable(options, () => Promise.all([...new Set(stale)].map(renewKey)));
    return read();
  }

  /**
   * Deletes the oldest stored items and resolves to their count. The position stays.
   * Throws `misuse/argument` without a limit, `client/closed`, a `store/…` code, or the reason of `signal`.
   */
  async prune(options: PruneOptions): Promise<number> {
    return this.#worker.call("prune", [retention(options)], options?.signal);
  }

  /**
   * Deletes the stored items and the position, and closes the feed.
   * Throws `client/subscription-in-use` while another tab has it open. Also throws `client/closed`, a `store/…` code,
   * or the reason of `signal`.
   */
  async remove(options: Abortable = {}): Promise<void> {
    await this.#worker.call("remove", [], options.signal);
    await this.close();
  }

  /**
   * Counts the stored items and their bytes.
   * Throws `client/closed`, a `store/…` code, or the reason of `signal`.
   */
  usage(options: Abortable = {}): Promise<Usage> {
    return this.#worker.call("usage", [], options.signal);
  }

  /**
   * Reads the feed's stored position.
   * Throws `client/closed`, a `store/…` code, or the reason of `signal`.
   */
  standing(options: Abortable = {}): Promise<FeedStanding> {
    return this.#worker.call("standing", [], options.signal);
  }

  /**
   * Takes the content key of an epoch, for every tab. Messages that wait for it are stored, and those that were stored sealed open when they are read.
   * Throws `misuse/argument` for a key of another length.
   */
  async giveKey(keyEpoch: bigint, key: Uint8Array, options: Abortable = {}): Promise<void> {
    return this.#worker.call("giveKey", [toU64(keyEpoch, "keyEpoch"), toBytes(key, "key").slice()], options.signal);
  }

  /**
   * Stops waiting for the key of an epoch, so that later messages can follow. Its messages are stored sealed, with a null `payload`.
   * They open after {@link Feed.giveKey}. Throws `client/closed`, or the reason of `signal`.
   */
  async skipEpoch(keyEpoch: bigint, options: Abortable = {}): Promise<void> {
    return this.#worker.call("skipEpoch", [toU64(keyEpoch, "keyEpoch")], options.signal);
  }

  /** @internal Runs `supply` unless another tab supplies the key first. Each request for a key may cost a transaction. */
  async supplyKey(keyEpoch: bigint, supply: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const isMissing = (): boolean => this.status.missingEpochs.includes(keyEpoch);
    const turn = async (): Promise<void> => {
      if (isMissing()) await supply();
      // The next tab decides by the leader's status.
      const endMs = performance.now() + STATUS_MS;
      while (isMissing() && !signal.aborted && performance.now() < endMs) await this.changed(STATUS_MS, signal);
    };
    const locks = globalThis.navigator?.locks;
    if (!locks) return turn();
    do {
      const timeout = AbortSignal.timeout(LOCK_MS);
      try {
        return await locks.request(this.#lockName + keyEpoch, { signal: AbortSignal.any([signal, timeout]) }, turn);
      } catch (thrown) {
        if (thrown !== timeout.reason) throw thrown;
      }
    } while (this.role !== "owner");
    await turn();
  }

  /** Goes on after `cursor-too-old`: with the oldest that is retained, or at the head. What is lost becomes an item. */
  async choose(choice: TooOldChoice, options: Abortable = {}): Promise<void> {
    return this.#worker.call("choose", [toText(choice, "choice")], options.signal);
  }

  /** Asks again after a failure, from where it stands. */
  retry(options: Abortable = {}): Promise<void> {
    return this.#worker.call("retry", [], options.signal);
  }

  /** Hands in a message that came some other way, one encoded `StreamMessage`. It counts when it is the next one and verifies. */
  async push(message: Uint8Array, options: Abortable = {}): Promise<void> {
    return this.#worker.call("push", [toBytes(message, "message")], options.signal);
  }
}

function toMs(value: number, name: string): bigint {
  return toU64(typeof value === "number" ? Math.round(value) : value, name);
}
