/** One loop over the new messages of all tenants. The log of changes says where to read, and the owner's client verifies. */

import { invalid, toOptions } from "../../common/arguments.js";
import { backoffMs, pause } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import type { Owner } from "../owner/owner.js";
import type { Directory } from "../state/directory.js";
import { migrationOf } from "../state/life-cycle.js";
import { findCurrent, type StoredStream } from "../state/standing.js";
import type { StreamAdmin } from "../streams/stream.js";
import { type ChangePages, type ChangesOptions, checkOptions, POLL_MS, type TenantChange } from "./changes.js";
import { MessageCursor } from "./message-cursor.js";
import { ProgressNotes } from "./message-progress.js";
import { type LaneHead, type TenantMessage, Visit, type VisitOptions } from "./message-visit.js";

/** A tenant that gives no message for this long waits for the others. Each further attempt gets twice the time. */
const PATIENCE_MS = 20_000;
const LONGEST_RETRY_MS = 60_000;

/** Options of `StreamSet.messages`. */
export interface TenantMessagesOptions<T> extends Omit<ChangesOptions, "cursor" | "onError">, VisitOptions<T> {
  /** The `cursor` of the last message that was handled. */
  cursor?: string | null | undefined;
  /** Where a loop without a `cursor` starts: with the oldest messages, which is the default, or after the present ones. */
  from?: "start" | "now" | undefined;
  /** With `follow`, gets the first failure of each outage, and of each tenant that cannot be read. Defaults to `console.error`. */
  onError?(error: RemudaError): void;
}

/** The loop of `StreamSet.messages`. */
export interface TenantMessages<T> extends AsyncIterableIterator<TenantMessage<T>> {
  /** Store it once the loop has ended by itself. It is the only cursor of a loop that gave no message. */
  readonly cursor: string | null;
}

/** The parts of a stream set that the loop needs. */
export interface Tenants {
  directory: Directory;
  ownerOf(streamId: string): Owner;
  get(name: string): Promise<StreamAdmin>;
  changes(options: ChangesOptions): ChangePages;
}

/** The lanes of one stream that may have new messages. */
interface Backlog {
  tenant: string;
  lanes: Map<string, LaneHead>;
  /** The progress that the stream has no note of yet. */
  handled: Map<string, string>;
  failures: number;
  stalls: number;
  retryAtMs: number;
}

export function followMessages<T>(tenants: Tenants, options: TenantMessagesOptions<T> = {}): TenantMessages<T> {
  let follower: Follower<T> | undefined;
  async function* run(): AsyncGenerator<TenantMessage<T>> {
    const { cursor = null, from = "start", parse, onSkip } = toOptions(options);
    checkOptions({ ...options, cursor: null });
    if (from !== "start" && from !== "now") throw invalid("from", '"start" or "now"', from);
    for (const [name, value] of Object.entries({ parse, onSkip }))
      if (value !== undefined && typeof value !== "function") throw invalid(name, "a function", value);
    follower = new Follower(tenants, new MessageCursor(cursor), options, cursor === null && from === "now");
    yield* follower.run();
  }
  const get = (): string | null => follower?.storableCursor ?? options.cursor ?? null;
  return Object.defineProperty(run(), "cursor", { get }) as AsyncGenerator<TenantMessage<T>> & TenantMessages<T>;
}

class Follower<T> {
  /** By stream id. */
  readonly #backlogs = new Map<string, Backlog>();
  /** The log was read through this cursor. The stored one waits until no backlog is left. */
  #log: string | null;
  #isInOutage = false;
  /** Without `follow`, the first failure. It is thrown after the other tenants were served. */
  #failure: RemudaError | undefined;

  constructor(
    private readonly tenants: Tenants,
    private readonly cursor: MessageCursor,
    private readonly options: TenantMessagesOptions<T>,
    /** True until a loop that starts at the present has read the whole log. */
    private isSkipping: boolean,
  ) {
    this.#log = cursor.log;
  }

  get storableCursor(): string | null {
    return this.isSkipping ? null : this.cursor.toString();
  }

  async *run(): AsyncGenerator<TenantMessage<T>> {
    const { follow, signal } = this.options;
    await this.#readLog();
    for (;;) {
      let hasStalled = false;
      for (const [streamId, backlog] of this.#backlogs) {
        if (performance.now() < backlog.retryAtMs) continue;
        const { stalls } = backlog;
        yield* this.#serve(streamId, backlog);
        hasStalled ||= backlog.stalls > stalls;
      }
      if (this.#backlogs.size === 0) this.cursor.log = this.#log;
      if (!follow && !hasStalled) break;
      await pause(POLL_MS, { signal });
      await this.#readLog();
    }
    if (this.#failure) throw this.#failure;
  }

  async #readLog(): Promise<void> {
    const { names, signal, follow } = this.options;
    try {
      for await (const page of this.tenants.changes({ cursor: this.#log, signal, ...(names && { names }) })) {
        for (const change of page.changes) await this.#note(change);
        this.#log = page.cursor;
      }
      this.#isInOutage = false;
      this.isSkipping = false;
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (signal?.aborted || !follow || error.code !== "admin/unreachable") throw thrown;
      if (!this.#isInOutage) this.#report(error);
      this.#isInOutage = true;
    }
  }

  async #note(change: TenantChange): Promise<void> {
    const { tenant, streamId } = change;
    if (change.type === "tenant-deleted") {
      const stream = await findCurrent(this.tenants.directory, streamId);
      // A tenant that only has a new name keeps its marks.
      if (stream.state.life.phase === "deleted") this.cursor.forget(stream);
    }
    if (change.type !== "lane" || change.position === null) return;
    const { lane, name, position } = change;
    if (this.isSkipping)
      return this.cursor.startAfter(await findCurrent(this.tenants.directory, streamId), lane, position);
    const backlog = this.#backlogs.get(streamId) ?? newBacklog(tenant);
    backlog.lanes.set(lane, { tenant, lane, name, position });
    this.#backlogs.set(streamId, backlog);
  }

  async *#serve(streamId: string, backlog: Backlog): AsyncGenerator<TenantMessage<T>> {
    const stream = await this.#readable(streamId);
    if (!stream) return;
    const stall = new AbortController();
    const { signal: given } = this.options;
    const signal = given ? AbortSignal.any([given, stall.signal]) : stall.signal;
    const notes = new ProgressNotes(this.tenants.ownerOf(streamId), stream, this.cursor.reader);
    const open = (): Promise<StreamAdmin> => this.tenants.get(backlog.tenant);
    const handled = new Map<string, string>();
    const visit = new Visit({ stream, open, notes, handled }, this.cursor, { ...this.options, signal });
    const watch = (): ReturnType<typeof setTimeout> =>
      setTimeout(() => stall.abort(), PATIENCE_MS * 2 ** backlog.stalls);
    let timer = watch();
    try {
      for (const head of backlog.lanes.values()) {
        for await (const message of visit.read(head)) {
          clearTimeout(timer);
          yield message;
          timer = watch();
        }
        backlog.lanes.delete(head.lane);
      }
    } catch (thrown) {
      given?.throwIfAborted();
      if (stall.signal.aborted) backlog.stalls += 1;
      else if (await this.#readable(streamId)) this.#fail(backlog, RemudaError.from(thrown));
    } finally {
      clearTimeout(timer);
      await visit.close();
      for (const [key, position] of handled) backlog.handled.set(key, position);
      if (!given?.aborted) await this.#storeProgress(streamId, backlog, notes);
    }
  }

  /** A backlog ends only once its stream has the notes. */
  async #storeProgress(streamId: string, backlog: Backlog, notes: ProgressNotes): Promise<void> {
    try {
      await notes.store(backlog.handled);
      backlog.handled.clear();
      if (backlog.lanes.size === 0) this.#backlogs.delete(streamId);
    } catch (thrown) {
      if (await this.#readable(streamId)) this.#fail(backlog, RemudaError.from(thrown));
    }
  }

  /** Null while the stream is copied, because it takes no answer. Its backlog is dropped once the log will name a successor. */
  async #readable(streamId: string): Promise<StoredStream | null> {
    const { directory } = this.tenants;
    const stream = await findCurrent(directory, streamId);
    const { life, name } = stream.state;
    const isGone = stream.streamId !== streamId || name === undefined || ["deleted", "closed"].includes(life.phase);
    if (isGone) this.#backlogs.delete(streamId);
    return isGone || migrationOf(life) ? null : stream;
  }

  #fail(backlog: Backlog, error: RemudaError): void {
    if (!this.options.follow) {
      this.#failure ??= error;
      backlog.retryAtMs = Infinity;
      return;
    }
    if (backlog.failures === 0) this.#report(error);
    const delayMs = backoffMs(backlog.failures++, { firstMs: POLL_MS, longestMs: LONGEST_RETRY_MS });
    backlog.retryAtMs = performance.now() + delayMs;
  }

  #report(error: RemudaError): void {
    (this.options.onError ?? console.error)(error);
  }
}

function newBacklog(tenant: string): Backlog {
  return { tenant, lanes: new Map(), handled: new Map(), failures: 0, stalls: 0, retryAtMs: 0 };
}
