/**
 * A client that started from a cached answer, before the endpoint has confirmed who is signed in. All tabs send from one
 * outbox, so its appends wait outside it. This is loaded only for such a start.
 */

import type { ClientEvent, Enqueued } from "../cbqs/events.js";
import type { LayerPort } from "../cbqs/port.js";
import type { Remuda, RemudaEvents } from "../cbqs/remuda.js";
import type { Hold } from "../cbqs/session.js";
import type { AppendRecord, OutboxEntry, Status } from "../cbqs/types.js";
import { toU64 } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { disputedError } from "../documents/error.js";
import type { Row } from "../documents/row-store.js";
import { hold as holdLock, type Locks, untilAborted } from "../runtime/locks.js";
import type { Layer, Link } from "../runtime/supervisor.js";
import { findUnknown, type Left, type Settling, settle } from "./disputes.js";
import { appendRow, FIRST_HELD_ENTRY, type HeldPage, HeldRows, heldRecord, pageLock, timeOf } from "./held-rows.js";
import type { Confirmation } from "./renewal.js";
import { isNamedByCookie, noteSign, readMarks, type Sign, signBetween } from "./sign-ins.js";

/** The other calls that change something. Another tab of the cached user would make them under its own session. */
const WRITES = /^(send|create|close|delete|update|put|redrive|decide|publish)/;
const RETRY_MS = 1_000;
const WITHDRAWN = { code: "outbox/withdrawn", remedy: "fix-request", meaning: "The append was dismissed." } as const;

const entryOf = (row: Row): bigint => BigInt(timeOf(row));

export class HeldChanges implements Layer, Confirmation {
  readonly #remuda: Remuda;
  readonly #rows: HeldRows;
  readonly #link: Link;
  readonly #ended = new AbortController();
  /** This page's appends that are not in the outbox yet, oldest first. */
  readonly #appends: Row[] = [];
  /** The entries of those that are. */
  readonly #released = new Map<bigint, bigint>();
  #turn: Promise<unknown> = Promise.resolve();
  #status: Status;
  /** Present once this page has seen a sign-in itself. */
  #noted: Promise<void> | undefined;

  private constructor(
    private readonly settling: Settling,
    private readonly hold: Hold,
    private readonly page: HeldPage,
  ) {
    this.#remuda = settling.remuda;
    this.#status = this.#remuda.status;
    this.#rows = new HeldRows(this.#remuda, hold.page);
    const port: LayerPort = this.#remuda.port;
    this.#link = port.use(this);
    this.#remuda.addEventListener("status", ({ detail }) => detail.connection === "closed" && this.#ended.abort());
    // Each failed request to the endpoint is a chance to see that the user has signed out, or that another has signed in.
    const watchCookie = ({ detail }: RemudaEvents["failure"]): void => {
      if (detail.failure.code === "client/access-denied" || isNamedByCookie(page.user) !== page.marks.isNamed)
        this.#noted ??= noteSign(settling.cache, "sign-in").catch(settling.report);
    };
    if (!page.isKnown) this.#remuda.addEventListener("failure", watchCookie, { signal: this.#ended.signal });
  }

  static async open(settling: Settling, hold: Hold, isKnown: boolean): Promise<HeldChanges> {
    const { remuda, cache, answer } = settling;
    await noteSign(cache, "page");
    const marks = await readMarks(cache, answer.user);
    const page = { streamId: answer.streamId, user: answer.user, sinceMs: Date.now(), isKnown, marks };
    const held = new HeldChanges(settling, hold, page);
    const locks = remuda.session.store.profile.navigator.locks as unknown as Locks;
    await holdLock(locks, pageLock(hold.page), {}, untilAborted(held.#ended.signal));
    for (const other of await cache.pages.names()) await new HeldRows(remuda, other).recoverUnloaded();
    await cache.pages.put(hold.page, { version: 1, ...page });
    return held;
  }

  /** Throws `client/changes-disputed` if this page has or shows changes that stay set aside, and `client/user-changed` if they are disowned. */
  async confirm(): Promise<void> {
    const { hold, settling } = this;
    if (this.#ended.signal.aborted) return;
    if (hold.isActive) {
      const unsent = await settle(settling);
      if (unsent.some((page) => hold.shown.has(page))) throw disputedError();
      const isOwn = await this.#isOwn();
      if (isOwn === false) throw RemudaError.client("client/user-changed", "the user has disowned this page's changes");
      if (isOwn !== true) throw disputedError();
      await settling.cache.pages.put(hold.page, { version: 1, ...this.page, isKnown: true });
      hold.isActive = false;
      this.#remuda.dispatchEvent(new Event("confirmed"));
    }
    await Promise.allSettled(hold.writes);
    await this.#rows.settleEdits(true);
    // A full outbox empties only once this client may sign, so the appends follow in the background.
    this.#release().catch((thrown: unknown) => this.#ended.signal.aborted || this.#remuda.report(thrown));
  }

  /** Whether the confirmed user has made the changes that this page holds or shows. After a sign of a sign-in, only the user can say. */
  async #isOwn(): Promise<unknown> {
    const { hold, settling, page } = this;
    const { cache, answer } = settling;
    if (page.isKnown) return true;
    await Promise.allSettled([...hold.writes, this.#turn, this.#noted]);
    const now = await readMarks(cache, page.user);
    const doubted: (Left & { sign: Sign })[] = [];
    for (const id of new Set([hold.page, ...hold.shown])) {
      const held = await cache.pages.get<HeldPage>(id);
      const sign = id === hold.page && this.#noted ? "sign-in" : held && signBetween(held.marks, now);
      if (held && sign) doubted.push({ ...held, answer, page: id, sign });
    }
    const { unknown, changes } = await findUnknown(settling, doubted);
    // The page whose edits this one shows may have deleted them since.
    const isTakenBack = hold.shown.size > 0 && now["sign-in"] !== page.marks["sign-in"];
    if (!changes && !isTakenBack) return true;
    const isCertain = isTakenBack || doubted.some((it) => it.sign === "sign-in" && unknown.includes(it));
    const question = changes ?? { sinceMs: page.sinceMs, appends: 0, documents: 1 };
    return this.#remuda.session.askUser?.(question, isCertain ? undefined : true);
  }

  /** The changes are probably another user's. */
  async takeBack(): Promise<void> {
    if (!this.hold.isActive) return;
    await noteSign(this.settling.cache, "sign-in");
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
      if (this.hold.isActive) throw RemudaError.client("client/closed");
    }
    return this.#link.call(name, args);
  }

  deliver(event: ClientEvent): void {
    if (event.type !== "status") {
      this.#link.deliver(event);
      return;
    }
    this.#status = event.status;
    const outbox = { ...event.status.outbox, queued: event.status.outbox.queued + this.#appends.length };
    this.#link.deliver({ ...event, status: { ...event.status, outbox } });
  }

  /** Appends keep their order, so later ones also wait until the earlier ones are in the outbox. */
  get #isHolding(): boolean {
    return this.hold.isActive || this.#appends.length > 0;
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(task);
    this.#turn = Promise.allSettled([result]);
    return result;
  }

  #changed(): void {
    this.deliver({ type: "status", status: this.#status });
  }

  async #store(record: AppendRecord): Promise<Enqueued> {
    if (this.#ended.signal.aborted) throw this.#remuda.ended;
    const row = appendRow({ ...record, expiresAtMs: toU64(record.expiresAtMs ?? 0n, "expiresAtMs") });
    this.#appends.push(row);
    await this.#inTurn(() =>
      this.#rows.writeAppends([row]).catch((thrown: unknown) => {
        this.#forget(row);
        throw thrown;
      }),
    );
    this.#changed();
    return { entry: entryOf(row), messageId: record.messageId as string };
  }

  #forget(row: Row): void {
    const index = this.#appends.findIndex(({ id }) => id === row.id);
    if (index >= 0) this.#appends.splice(index, 1);
  }

  /** The held appends of this stream, also those of other pages. */
  async #all(): Promise<[HeldRows, Row][]> {
    const all: [HeldRows, Row][] = [];
    for (const page of await this.settling.cache.pages.names()) {
      const rows = new HeldRows(this.#remuda, page);
      for (const row of await rows.appends()) all.push([rows, row]);
    }
    return all.sort(([, one], [, other]) => timeOf(one) - timeOf(other));
  }

  async #list(after: bigint): Promise<OutboxEntry[]> {
    const entries: OutboxEntry[] = [];
    for (const [, row] of await this.#all()) {
      if (entryOf(row) <= after) continue;
      const { lane, messageId, payload, expiresAtMs = 0n } = heldRecord(row);
      entries.push({
        ...{ entry: entryOf(row), lane: await this.#remuda.lane(lane), messageId, payload, expiresAtMs },
        ...{ createdAtMs: entryOf(row), state: "queued", record: null, failure: null, sealed: null },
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
    this.#forget(row);
    const [{ messageId }, failure] = [heldRecord(row), error.toFailure()];
    this.#link.deliver({ type: "append", entry: entryOf(row), messageId, state: "failed", record: null, failure });
    this.#changed();
  }

  async #release(): Promise<void> {
    while (this.#appends.length > 0)
      if (!(await this.#inTurn(() => this.#releaseNext()))) await this.#remuda.wait(RETRY_MS);
    await this.settling.cache.pages.delete(this.hold.page);
    this.#ended.abort();
  }

  /** Returns false if the outbox cannot take the append now. */
  async #releaseNext(): Promise<boolean> {
    const [row] = this.#appends;
    if (!row) return true;
    try {
      // As a retry, it is not stored twice after an interrupted attempt.
      const { entry } = (await this.#link.call("append", [heldRecord(row), true])) as Enqueued;
      this.#released.set(entryOf(row), entry);
      this.#link.deliver({ type: "renumbered", from: entryOf(row), entry });
      await this.#link.call("watch", [[entry]]);
      await this.#rows.writeAppends([], [row]);
      this.#forget(row);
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
