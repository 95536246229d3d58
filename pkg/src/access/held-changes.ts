/**
 * A client that started from a cached answer, before the endpoint has confirmed who is signed in. All tabs send from one
 * outbox, so its appends wait outside it. They also wait there while older appends move from an earlier stream.
 */

import type { ClientEvent, Enqueued } from "../cbqs/events.js";
import type { LayerPort } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Hold } from "../cbqs/session.js";
import type { AppendEvent, AppendRecord, OutboxEntry, Status } from "../cbqs/types.js";
import { toU64 } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { disputedError } from "../documents/error.js";
import type { Row } from "../documents/row-store.js";
import { hold as holdLock, type Locks, untilAborted } from "../runtime/locks.js";
import type { Layer, Link } from "../runtime/supervisor.js";
import {
  contest,
  findUnknown,
  isAuthor,
  type Left,
  requireClaim,
  type Settling,
  sendLeft,
  settle,
} from "./disputes.js";
import {
  appendRow,
  entryOf,
  FIRST_HELD_ENTRY,
  type HeldPage,
  HeldRows,
  heldAppends,
  heldRecord,
  pageLock,
  timeOf,
} from "./held-rows.js";
import { type Confirmation, haltIfMoved } from "./renewal.js";
import { startCredentials } from "./sign-in.js";
import type { AccessAnswer, PageStart } from "./types.js";

/** The other calls that change something. Another tab of the cached user would make them under its own session. */
const WRITES = /^(send|create|close|delete|update|put|redrive|decide|publish)/;
const RETRY_MS = 1_000;
/** How long a page waits for the older appends that other tabs hold. Such a tab may be frozen. */
const OTHER_TABS_MS = 2_000;
const WITHDRAWN = { code: "outbox/withdrawn", remedy: "fix-request", meaning: "The append was dismissed." } as const;

export class HeldChanges implements Layer, Confirmation {
  readonly #remuda: Remuda;
  readonly #rows: HeldRows;
  readonly #link: Link;
  readonly #ended = new AbortController();
  /** This page's appends that are not in the outbox yet, oldest first. */
  readonly #appends: Row[] = [];
  /** The entries of those that are. */
  readonly #released = new Map<bigint, bigint>();
  /** The message ids of the held appends that this page shows, also those of other pages, oldest first. */
  readonly #queued = new Set<string>();
  /** Carries `append` events between the tabs that hold appends. */
  readonly #tabs: BroadcastChannel;
  #turn: Promise<unknown> = Promise.resolve();
  #status: Status;
  /** Whether all older appends are in the outbox. */
  #isNext = false;
  #isConfirmed: boolean;
  #isCarried = false;
  #releasing: Promise<unknown> | undefined;

  private constructor(
    private readonly settling: Settling,
    private readonly hold: Hold,
    private readonly page: HeldPage,
  ) {
    this.#remuda = settling.remuda;
    this.#isConfirmed = !hold.isActive;
    this.#status = this.#remuda.status;
    this.#rows = new HeldRows(this.#remuda, hold.page);
    const port: LayerPort = this.#remuda.port;
    this.#link = port.use(this);
    this.#remuda.addEventListener("status", ({ detail }) => detail.connection === "closed" && this.#ended.abort());
    this.#tabs = new BroadcastChannel(pageLock(this.#remuda.identity + settling.cache.id));
    this.#tabs.onmessage = ({ data }) => this.#show(data);
    this.#ended.signal.addEventListener("abort", () => this.#tabs.close());
  }

  /** `start` is absent if the user is known without the credentials. */
  static async open(settling: Settling, hold: Hold, start?: PageStart): Promise<HeldChanges> {
    const { remuda, cache, answer } = settling;
    const credentials = start ? await startCredentials(start) : { readable: [], confirmed: [] };
    const { streamId, user } = answer;
    const page = {
      streamId,
      user,
      sinceMs: Date.now(),
      isKnown: !start,
      mayBeForeign: start?.mayBeForeign,
      credentials,
    };
    const held = new HeldChanges(settling, hold, page);
    const locks = remuda.session.store.profile.navigator.locks as unknown as Locks;
    await holdLock(locks, pageLock(hold.page), {}, untilAborted(held.#ended.signal));
    for (const other of await cache.pages.names()) await new HeldRows(remuda, other).recoverUnloaded();
    await cache.pages.put(hold.page, { version: 1, ...page });
    for (const [, row] of await held.#all()) held.#queued.add(heldRecord(row).messageId);
    held.#changed();
    return held;
  }

  /** Throws `client/changes-disputed` if this page has or shows changes that stay set aside, and `client/user-changed` if they are disowned. */
  async confirm(answer: AccessAnswer): Promise<void> {
    const { hold } = this;
    if (this.#ended.signal.aborted) return;
    if (hold.isActive) {
      // The answer may name a successor stream. The changes stay with this one.
      const { credential, cookies } = answer;
      const settling = { ...this.settling, answer: { ...this.settling.answer, credential, cookies } };
      const unsent = await settle(settling);
      if (unsent.some((page) => hold.shown.has(page))) throw disputedError();
      requireClaim(await this.#isOwn(settling));
      await settling.cache.pages.put(hold.page, { version: 1, ...this.page, isKnown: true });
      hold.isActive = false;
      this.#remuda.dispatchEvent(new Event("confirmed"));
    }
    await Promise.allSettled(hold.writes);
    await this.#rows.settleEdits(true);
    this.#isConfirmed = true;
    this.#startRelease();
  }

  /** The appends of earlier streams are in the outbox, so this page's may follow. */
  carried(): void {
    this.#isCarried = true;
    this.#startRelease();
  }

  /** Whether the confirmed user has made the changes that this page holds or shows. If the credentials do not say, the user must. */
  async #isOwn(settling: Settling): Promise<unknown> {
    const { hold } = this;
    const { cache, answer } = settling;
    await Promise.allSettled([...hold.writes, this.#turn]);
    const doubted: Left[] = [];
    for (const page of new Set([hold.page, ...hold.shown])) {
      const held = await cache.pages.get<HeldPage>(page);
      if (held && !(await isAuthor(held, settling))) doubted.push({ ...held, isKnown: false, answer, page });
    }
    const { changes } = await findUnknown(settling, doubted);
    // Another page may have deleted the edits that this one still shows.
    const shown = doubted.find(({ page = "" }) => page !== hold.page && hold.shown.has(page));
    const question = changes ?? (shown && { sinceMs: shown.sinceMs, appends: 0, documents: 1 });
    return question ? this.#remuda.session.askUser?.(question) : true;
  }

  /** The changes are probably another user's. */
  async takeBack(): Promise<void> {
    if (!this.hold.isActive) return;
    const { cache } = this.settling;
    // Another open page may show these edits, and must not send them.
    await cache.pages.put(this.hold.page, { version: 1, ...this.page, mayBeForeign: true });
    await contest(cache);
    await Promise.allSettled([...this.hold.writes, this.#turn]);
    await this.#rows.writeAppends([], this.#appends.splice(0));
    await this.#rows.settleEdits(false);
  }

  async send(name: string, args: unknown[]): Promise<unknown> {
    const [first] = args;
    if (name === "append" && !(first as AppendRecord).isConfirmed && this.#isHolding)
      return this.#store(first as AppendRecord);
    if (name === "dismiss" && (first as bigint) >= FIRST_HELD_ENTRY)
      return this.#inTurn(() => this.#dismiss(first as bigint));
    if (name === "watch")
      return this.#link.call(name, [(first as bigint[]).filter((entry) => entry < FIRST_HELD_ENTRY)]);
    if (name === "outbox" && this.#isHolding) {
      const page = (await this.#link.call(name, args)) as OutboxEntry[];
      return page.length > 0 ? page : this.#list(first as bigint);
    }
    // This client cannot sign yet, so the call fails or waits by itself if no other tab is connected.
    const isAlone = (): boolean => this.#remuda.role === "owner" || this.#status.connection === "waiting";
    if (this.hold.isActive && WRITES.test(name) && !isAlone()) {
      await untilAborted(this.#ended.signal);
      if (this.hold.isActive) throw this.#remuda.ended;
    }
    return this.#link.call(name, args);
  }

  deliver(event: ClientEvent): void {
    // A held append is in the outbox now, perhaps by another tab's work. It was already announced as queued.
    if (event.type === "append" && this.#queued.delete(event.messageId)) {
      this.#changed();
      if (event.state === "queued") return;
    }
    if (event.type !== "status") {
      this.#link.deliver(event);
      return;
    }
    this.#status = event.status;
    const outbox = { ...event.status.outbox, queued: event.status.outbox.queued + this.#queued.size };
    this.#link.deliver({ ...event, status: { ...event.status, outbox } });
  }

  /** Appends keep their order, so later ones also wait until the earlier ones are in the outbox. */
  get #isHolding(): boolean {
    return !this.#isNext || this.#appends.length > 0;
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(task);
    this.#turn = Promise.allSettled([result]);
    return result;
  }

  #changed(): void {
    this.deliver({ type: "status", status: this.#status });
  }

  #announce(row: Row, failure: AppendEvent["failure"] = null): void {
    const [{ messageId }, state] = [heldRecord(row), failure ? "failed" : "queued"] as const;
    const event: AppendEvent = { type: "append", entry: entryOf(row), messageId, state, record: null, failure };
    if (!this.#ended.signal.aborted) this.#tabs.postMessage(event);
    // The facade emits `queued` for its own appends.
    this.#show(event, failure !== null);
  }

  #show(event: AppendEvent, emits = true): void {
    if (event.failure) this.#forget(event.entry, event.messageId);
    else this.#queued.add(event.messageId);
    if (emits) this.#link.deliver(event);
    this.#changed();
  }

  async #store(record: AppendRecord): Promise<Enqueued> {
    if (this.#ended.signal.aborted) throw this.#remuda.ended;
    const row = appendRow({ ...record, expiresAtMs: toU64(record.expiresAtMs ?? 0n, "expiresAtMs") });
    this.#appends.push(row);
    await this.#inTurn(() =>
      this.#rows.writeAppends([row]).catch((thrown: unknown) => {
        this.#forget(entryOf(row));
        throw thrown;
      }),
    );
    this.#announce(row);
    return { entry: entryOf(row), messageId: record.messageId as string };
  }

  #forget(entry: bigint, messageId = ""): void {
    this.#queued.delete(messageId);
    const index = this.#appends.findIndex((row) => entryOf(row) === entry);
    if (index >= 0) this.#appends.splice(index, 1);
  }

  /** The held appends of this stream, also those of other pages. */
  async #all(): Promise<[HeldRows, Row][]> {
    const pages = (await this.settling.cache.pages.names()).filter((page) => !this.hold.hidden.includes(page));
    return heldAppends(this.#remuda, pages);
  }

  async #list(after: bigint): Promise<OutboxEntry[]> {
    const entries: OutboxEntry[] = [];
    for (const [, row] of await this.#all()) {
      if (entryOf(row) <= after) continue;
      const { lane, messageId, payload, expiresAtMs = 0n } = heldRecord(row);
      entries.push({
        ...{ entry: entryOf(row), lane: await this.#remuda.lane(lane), messageId, payload, expiresAtMs },
        ...{ createdAtMs: BigInt(timeOf(row)), state: "queued", record: null, failure: null, sealed: null },
      });
    }
    return entries;
  }

  async #dismiss(entry: bigint): Promise<unknown> {
    const released = this.#released.get(entry);
    if (released) return this.#link.call("dismiss", [released]);
    for (const [rows, row] of await this.#all())
      if (entryOf(row) === entry) await this.#fail(rows, row, new RemudaError(WITHDRAWN));
  }

  async #fail(rows: HeldRows, row: Row, error: RemudaError): Promise<void> {
    await rows.writeAppends([], [row]);
    this.#announce(row, error.toFailure());
  }

  /** A full outbox empties only once this client may sign, so the appends follow in the background. */
  #startRelease(): void {
    // A halted client leaves them for the next start.
    if (!this.#isConfirmed || !this.#isCarried || this.#remuda.ended) return;
    this.#releasing ??= this.#release().catch((thrown: unknown) => {
      this.#releasing = undefined;
      if (!this.#ended.signal.aborted) this.#remuda.report(thrown);
    });
  }

  async #release(): Promise<void> {
    const sendClosed = async (order: Iterable<string>): Promise<void> => {
      this.#isNext ||= (await sendLeft(this.settling, order).catch(this.settling.report)) !== true;
    };
    await sendClosed(this.#queued);
    const signal = AbortSignal.timeout(OTHER_TABS_MS);
    const changed = (): Promise<unknown> =>
      new Promise((resolve) => this.#remuda.addEventListener("status", resolve, { once: true }));
    while (this.#isHolding) {
      // A tab that has followed the stream to a successor takes these appends along.
      if (await haltIfMoved(this.#remuda, this.settling.cache).catch(this.settling.report)) return;
      const [[oldest], [next]] = [this.#queued, this.#appends];
      if (oldest && oldest !== (next && heldRecord(next).messageId) && !signal.aborted)
        await Promise.race([changed(), untilAborted(signal)]);
      else if (!(await this.#inTurn(() => this.#releaseNext()))) await this.#remuda.wait(RETRY_MS);
      await sendClosed(signal.aborted ? [] : this.#queued);
    }
    await this.settling.cache.pages.delete(this.hold.page);
    this.#ended.abort();
    this.#queued.clear();
    this.#changed();
  }

  /** Returns false if the outbox cannot take the append now. */
  async #releaseNext(): Promise<boolean> {
    const [row] = this.#appends;
    if (!row) return true;
    try {
      // As a retry, it is not stored twice after an interrupted attempt.
      const { entry, messageId } = (await this.#link.call("append", [heldRecord(row), true])) as Enqueued;
      this.#released.set(entryOf(row), entry);
      this.#link.deliver({ type: "renumbered", from: entryOf(row), entry });
      await this.#link.call("watch", [[entry]]);
      await this.#rows.writeAppends([], [row]);
      this.#forget(entryOf(row), messageId);
      this.#changed();
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (this.#ended.signal.aborted) throw error;
      this.#remuda.report(error);
      if (error.remedy !== "fix-request" || error.code === "store/outbox-full") return false;
      await this.#fail(this.#rows, row, error);
    }
    return true;
  }
}
