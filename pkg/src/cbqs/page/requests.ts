import { abortable } from "../../common/abort.js";
import { invalid, toBytes, toId, toLimit, toOptions, toU64 } from "../../common/arguments.js";
import type { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { observeListeners, TypedEventTarget } from "../../common/typed-event-target.js";
import { ReadableGenerator } from "../../runtime/readable.js";
import type { Supervisor } from "../../runtime/supervisor.js";
import { DEFAULT_GROUP } from "../group-defaults.js";
import type {
  GroupMutation,
  GroupName,
  GroupSettings,
  GroupStatus,
  NewGroup,
  Redrive,
  Redriven,
} from "../group-types.js";
import { type ListedEntry, listsPage } from "../held.js";
import { withPosition } from "../messages/message.js";
import type { Place } from "../snapshots.js";
import { NOT_RENEWED } from "../store/http.js";
import type {
  AppendRecord,
  DataKey,
  KeyBatch,
  Lane,
  LaneMutation,
  LanePage,
  NewLane,
  OutboxEntry,
  StorageUsage,
  TextRecord,
} from "../types.js";
import type { StoredGroup } from "../worker/group-methods.js";
import type { StreamMethods } from "../worker/methods.js";
import { RateQueue } from "./rate-queue.js";
import type { Setup } from "./setup.js";

/** About how much of the outbox is read at a time. */
const OUTBOX_PAGE_BYTES = 1 << 20;
/** How many lanes are asked for at a time. */
const LANES_A_PAGE = 256;
/** How often the update of a group starts again because another one was faster. */
const MAX_CONFLICTS = 16;
/** The append rate is counted by the second, and a later record may supersede one that waits. */
const LONGEST_SEND_MS = 5_000;

/** The methods of `Remuda` that only ask its worker. Only their wait for a rate limit is in the page. */
export abstract class Requests<Events> extends TypedEventTarget<Events> {
  /** @internal */
  abstract readonly setup: Setup;
  /** @internal */
  abstract readonly worker: Supervisor<StreamMethods>;
  /** @internal The requests that create a lane. */
  readonly creations: RateQueue = new RateQueue((ms, signal) => this.worker.call("wait", [ms], signal));
  readonly #sends = new RateQueue((ms, signal) => this.worker.call("wait", [ms], signal), LONGEST_SEND_MS);

  constructor() {
    super();
    observeListeners(this, (type) => (type === "batch" || type === "signed") && this.#wantBatches());
  }

  /** @internal */
  abstract report(thrown: unknown): void;

  /** The worker posts `batch` and `signed` events only to a page that listens. */
  #wantBatches(): void {
    const { setup, worker } = this;
    if (setup.options.wantsBatches) return;
    setup.options.wantsBatches = true;
    worker.call("wantBatches", []).catch((thrown) => worker.isClosed || worker.halted || this.report(thrown));
  }

  /**
   * Creates a group, unless it exists with these settings or was created with them. Call it at every start: it never undoes an update.
   * A new group starts at the lane's oldest job, and its jobs have no deadline.
   * If another group has finished a job of the lane, Remuda's provider refuses a new one without `start`, with `provider/group-config-invalid`.
   * Throws `provider/idempotency-conflict` for other settings or the name of a deleted group, and `provider/verb-denied` without `GROUP_ADMIN`.
   */
  async createGroup(
    group: NewGroup | (GroupName & Partial<NewGroup>),
    options: { signal?: AbortSignal } = {},
  ): Promise<GroupMutation> {
    const [given, { signal }] = [withoutUndefined(group), options];
    return this.creations.run(() => this.worker.call("createGroup", [given], signal), signal);
  }

  /**
   * Reads a group's settings and depth, or resolves to null if there is no such group. It needs Remuda's provider, and `CONSUME` or `GROUP_ADMIN`.
   * Throws `client/snapshot-refused` without those rights, and `client/snapshot-store` if the provider does not answer.
   */
  async readGroup(group: GroupName, options: { signal?: AbortSignal } = {}): Promise<GroupStatus | null> {
    const found = await this.#readGroup(group, options);
    return found && { config: found.config, waiting: found.waiting, leased: found.leased, dead: found.dead };
  }

  #readGroup(group: GroupName, options: { signal?: AbortSignal }): Promise<StoredGroup | null> {
    const read = (): Promise<StoredGroup | null> => this.worker.call("readGroup", [toOptions(group)], options.signal);
    return read().catch(async (error: RemudaError) => {
      if (hasCode(error, ["client/owner-lost", "client/owner-replaced"])) return read();
      if (!error?.details?.includes(NOT_RENEWED)) throw error;
      // The leading tab has got no grant in time. This call waits for its own tab's renewal.
      await this.renew(options);
      return read();
    });
  }

  /**
   * Changes a group's settings. Missing ones are read first, as by {@link readGroup}, and stay. Records in the queue keep their earlier terms.
   * Concurrent calls all apply. One that loses too many races throws `provider/idempotency-conflict`, and has changed nothing.
   * Also throws `provider/group-not-found`, `provider/group-config-invalid`, or `provider/verb-denied` without `GROUP_ADMIN`.
   */
  async updateGroup(
    group: (GroupName & GroupSettings) | (GroupName & Partial<GroupSettings>),
    options: { signal?: AbortSignal } = {},
  ): Promise<GroupMutation> {
    const given = withoutUndefined(group);
    const update = (found: StoredGroup | null): Promise<GroupMutation> => {
      const hasStoredTtl = found !== null && !("deadLetterTtlMs" in given);
      const settings = { ...DEFAULT_GROUP, ...found?.config, ...given, revision: found?.revision, hasStoredTtl };
      return this.worker.call("updateGroup", [settings], options.signal);
    };
    if (Object.keys(DEFAULT_GROUP).every((name) => name in given)) return update(null);
    for (let conflicts = 0; ; conflicts++) {
      try {
        return await update(await this.#readGroup(group, options));
      } catch (thrown) {
        // Another update came between the read and this one.
        if (conflicts === MAX_CONFLICTS || !hasCode(thrown as RemudaError, ["provider/idempotency-conflict"]))
          throw thrown;
      }
    }
  }

  /**
   * Deletes a group permanently and ends its leases.
   *
   * Throws:
   * - `provider/verb-denied` without `GROUP_ADMIN`, or another `provider/…` refusal.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`. The request may still take effect.
   */
  async deleteGroup(group: GroupName, options: { signal?: AbortSignal } = {}): Promise<GroupMutation> {
    return this.worker.call("deleteGroup", [group], options.signal);
  }

  /**
   * Delivers a record again in a new cycle, after its last cycle ended. Repeated calls cause one new cycle.
   * Take `sequence` and `cycle` from the dead letter or from its `delivery-state` event.
   *
   * Throws:
   * - `provider/verb-denied` without `REDRIVE`, `provider/delivery-terminal` after the dead letter or its record has
   *   expired, or another `provider/…` refusal.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`. The request may still take effect.
   */
  async redrive(over: Redrive, options: { signal?: AbortSignal } = {}): Promise<Redriven> {
    return this.worker.call("redrive", [over], options.signal);
  }

  /**
   * Appends a record once, without the outbox. The client neither stores nor resends it.
   * Use it for data that the next record supersedes, such as cursors and presence, preferably with `expiresAtMs`.
   * Resolves to the record's place after the provider accepts it. It waits up to five seconds for a rate limit.
   *
   * Throws:
   * - `client/no-session` while there is no connection. The record was not sent.
   * - An `encryption/…` code if the record cannot be encrypted.
   * - A `provider/…` refusal, such as `provider/message-too-large`.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`. The request may still take effect.
   */
  async send(record: AppendRecord | TextRecord, options: { signal?: AbortSignal } = {}): Promise<Place> {
    const [checked, { signal }] = [this.setup.record(record), options];
    return this.#sends.run(() => this.worker.call("send", [checked], signal), signal);
  }

  /** What waits to be appended, then the newest of what has ended, ascending. Throws a `store/…`, `client/closed`, the reason of `signal`. */
  outbox(options: { signal?: AbortSignal } = {}): AsyncIterableIterator<OutboxEntry> {
    return new ReadableGenerator(this.#outbox(options));
  }

  async *#outbox(options: { signal?: AbortSignal }): AsyncGenerator<OutboxEntry, void, undefined> {
    const { session } = this.setup;
    let page: ListedEntry[];
    let after = 0n;
    do {
      page = await this.worker.call("outbox", [after, OUTBOX_PAGE_BYTES], options.signal);
      for (const { hold, ...entry } of page)
        if (!hold || (hold.streamId === session.streamId && listsPage(session.hold, hold)))
          yield withPosition(entry, session);
      after = page.at(-1)?.entry ?? after;
    } while (page.length > 0);
  }

  /**
   * Creates a lane; its event arrives as an item of the default lane. It waits while the rate of new lanes is used up.
   *
   * Throws `RemudaError`:
   * - a `provider/…` code that the provider refused it with;
   * - `client/owner-unreachable` (not sent), `command/outcome-unknown`, `client/owner-lost` or `client/trap` (outcome unknown);
   * - `client/invalid-argument`, `client/closed`;
   *
   * or the reason of `signal`: it may be done nevertheless.
   */
  async createLane(lane: NewLane = {}, options: { signal?: AbortSignal } = {}): Promise<LaneMutation> {
    const [given, { laneNonce }] = [toOptions(lane ?? {}, "lane"), this.setup.session];
    const copy = laneNonce && given.laneNonce && { laneNonce: await laneNonce(given.laneNonce, false) };
    const { signal } = options;
    return this.creations.run(() => this.worker.call("createLane", [{ ...given, ...copy }], signal), signal);
  }

  /** The id of the lane that {@link createLane} makes of this nonce, whether it is there or not. Throws `client/invalid-argument`, `client/closed`, the reason of `signal`. */
  async laneId(laneNonce: string, options: { signal?: AbortSignal } = {}): Promise<string> {
    const [id, { laneNonce: derive }] = [toId(laneNonce, "laneNonce"), this.setup.session];
    return this.worker.call("laneId", [derive ? await derive(id, true) : laneNonce], options.signal);
  }

  /** The id of a named lane, as items show it. Throws `client/invalid-argument`, `client/closed`, the reason of `signal`. */
  async lane(name: string, options: { signal?: AbortSignal } = {}): Promise<string> {
    const id = await this.worker.call("lane", [this.setup.lane(name)], options.signal);
    this.setup.session.numbering?.noteName(id, name);
    return id;
  }

  /**
   * Closes a lane permanently. Later appends to it fail with `provider/lane-closed`.
   *
   * Throws:
   * - `provider/verb-denied` without `LANE_ADMIN`, `provider/lane-scope-denied` outside the grant's lanes, or another
   *   `provider/…` refusal.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`. The request may still take effect.
   */
  async closeLane(lane: string, options: { signal?: AbortSignal } = {}): Promise<LaneMutation> {
    return this.worker.call("closeLane", [this.setup.lane(lane)], options.signal);
  }

  /**
   * Yields the lanes that the grant covers, ascending by id, and fetches them in pages of `pageSize`.
   * The default lane is not listed.
   *
   * Throws:
   * - `provider/verb-denied` unless the grant has `CONSUME`, `REPLAY` or `LANE_ADMIN`, or another `provider/…` refusal.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`.
   */
  lanes(options: { signal?: AbortSignal; pageSize?: number } = {}): AsyncIterableIterator<Lane> {
    return new ReadableGenerator(this.#listLanes(options));
  }

  async *#listLanes(options: { signal?: AbortSignal; pageSize?: number }): AsyncGenerator<Lane, void, undefined> {
    const { signal, pageSize: limit = LANES_A_PAGE } = options;
    if (!(limit >= 1)) throw invalid("pageSize", "at least 1", limit);
    let after: string | null = null;
    do {
      const page: LanePage = await this.worker.call("listLanes", [after, toLimit(limit)], signal);
      yield* page.lanes;
      after = page.nextAfter;
    } while (after !== null);
  }

  /**
   * Adds the key of an encryption generation, in every tab: items that were `sealed` for want of it can be read from now on.
   *
   * Throws `misuse/argument` for a key of another length, or of a stream that was not opened with `dataKeys`, and
   * `encryption/generation-conflict` when another key of the generation is known.
   */
  async addDataKey(dataKey: DataKey, options: { signal?: AbortSignal } = {}): Promise<void> {
    const given = { generation: toU64(dataKey?.generation, "generation"), key: toBytes(dataKey.key, "key") };
    await this.worker.call("addDataKey", [given], options.signal);
    this.setup.session.addDataKey(given);
  }

  /**
   * Publishes a key batch on the key stream, and resolves to its receipt (`KeyBatchReceiptV1`, canonical bytes) once it is durable there: what
   * the stream's owner activates a next generation with. It is sent as the same bytes until then, however often the connection breaks. The
   * grant of `keyStream` has APPEND for it. Where another tab holds the connection, that one publishes, and is given the data key.
   *
   * Throws:
   * - `encryption/empty-rotation`, `encryption/membership-too-large` or `encryption/membership-unknown`.
   * - `verify/key-generation`, or `verify/signature` if the rotation key is not the stream's.
   * - `verify/envelope-root` if the provider committed another batch.
   * - A `provider/…` refusal, such as `provider/invalid-key-batch`.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`. The request may still take effect.
   */
  async publishKeyBatch(batch: KeyBatch, options: { signal?: AbortSignal } = {}): Promise<Uint8Array> {
    return this.worker.call("publishKeyBatch", [batch], options.signal);
  }

  /**
   * Fetches a new grant and uses it in all tabs. Call it after the user's rights have changed. Requests made after it resolves use the new rights.
   * It waits while the access endpoint is unreachable, and emits a `failure` for each attempt.
   *
   * Throws `client/invalid-argument` without an access endpoint or `renewGrant`, `client/access-denied`, the error of `renewGrant`,
   * `client/holder-mismatch`, a `misuse/…` or a `decode/…` for an unusable grant, `client/closed`, or the reason of `signal`.
   */
  renew(options: { signal?: AbortSignal } = {}): Promise<void> {
    return abortable(options, async () => this.worker.call("useGrant", [await this.setup.fetchGrant()]));
  }

  /** What this user stores of this stream. Throws a `store/…`, `client/closed`, the reason of `signal`. */
  async usage(options: { signal?: AbortSignal } = {}): Promise<StorageUsage> {
    const { subscriptions, outbox }: StorageUsage = await this.worker.call("usage", [], options.signal);
    return { bytes: subscriptions.reduce((sum, { bytes }) => sum + bytes, outbox.bytes), subscriptions, outbox };
  }

  /** Resolves after so many milliseconds, by the clock of the worker, which browsers do not slow down while the page is hidden. Throws `client/closed`, or the reason of `signal`. */
  async wait(ms: number, options: { signal?: AbortSignal } = {}): Promise<void> {
    await this.worker.call("wait", [ms], options.signal);
  }
}

function withoutUndefined<T extends object>(settings: T): T {
  return Object.fromEntries(Object.entries(toOptions(settings)).filter(([, value]) => value !== undefined)) as T;
}
