/** The page's side of a list. The worker keeps the list, and the page its parsed contents. A new worker opens it anew. */
import { type Abortable, abortable } from "../../common/abort.js";
import { companionOf } from "../../common/companion.js";
import { RemudaError } from "../../common/error.js";
import { jsonObject } from "../../common/http.js";
import type { PlaceKey } from "../../common/place.js";
import type { ListPage, ListPlan, ListUpdate, Offer, Verdict, View } from "../list-types.js";
import { isOfOwner } from "../page/access.js";
import { NO_SHIFT, type Shift } from "../page/numbering.js";
import { checkCount } from "../page/pager.js";
import type { Port } from "../page/port.js";
import type { Remuda } from "../page/remuda.js";
import { post } from "../page/store/page-request.js";
import type { GapItem, Item, OutboxEntry } from "../types.js";
import { watchCompanion } from "./conversation/companion-watch.js";
import { ListContents } from "./list-contents.js";
import type { ListedMessage, Signer } from "./listed-message.js";
import type { Skipped } from "./message.js";
import type { MessagesOptions } from "./messages.js";
import { noneIfUnreachable, SkipReports } from "./skip-reports.js";

type Calls = "followList" | "closeList" | "loadMessages" | "limitList" | "noteCompanion" | "key";

interface ListOptions<T> extends MessagesOptions<T> {
  /** It reports no skipped items. */
  isSilent?: boolean;
}

/** The worker's word for no limit. */
const NO_LIMIT = 2 ** 32 - 1;

let lastId = 0;

export class MessageList<T> implements ListPage {
  isCaughtUp = false;
  /** False once it starts with the oldest retained message. */
  hasEarlier = true;
  hasLater: boolean;
  /** Whether it has all that the device has stored. */
  hasReadStored = false;
  unreadable: readonly OutboxEntry[] = [];
  readonly #port: Port<Calls>;
  readonly #user: Signer;
  readonly #reports: SkipReports;
  /** Its id in the present worker, and that worker's generation. */
  #id = 0;
  #generation = -1;
  #contents: ListContents<T>;
  #view: View | undefined;
  #shown: ListedMessage<T>[] = [];
  /** The messages of the list in the worker before. They show until the present one has read them again. */
  #former: ListedMessage<T>[] = [];
  #shift: Shift = NO_SHIFT;
  /** It stands for the records that a recovery has lost. */
  #gap: Skipped | undefined;
  #hasCompanion: boolean | undefined;
  #limit = NO_LIMIT;
  #loads = 0;
  #following: Promise<boolean> | undefined;
  #isFollowing = false;
  /** Ends the wait of `follow`. */
  #settle: { resolve(isComplete: boolean): void; reject(thrown: unknown): void } | undefined;
  readonly #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly plan: ListPlan,
    private readonly options: ListOptions<T>,
    private readonly changed: () => void,
    readonly skipped: Skipped[] = [],
  ) {
    const { authors, grant, user } = remuda.session;
    const isOwner = Boolean(authors) && isOfOwner(grant);
    this.#user = { author: authors && !isOwner ? user : null, isOwner };
    this.#port = remuda.port;
    this.hasLater = plan.around !== undefined;
    this.#contents = new ListContents(remuda.session, options.parse, this.#user);
    this.#reports = new SkipReports(remuda, this.#lane, options.onSkip, (order) => {
      const subscription = remuda.subscribe({ ...plan.spec, onGap: "accept" });
      return subscription.erasedPositions(order, { signal: this.#end.signal }).catch(noneIfUnreachable);
    });
  }

  /** The number of messages that were read from the lane. */
  get count(): number {
    return this.#shown.filter(({ message }) => message).length;
  }

  /** The messages, and then the user's others. It is empty once the user was signed out, or has turned out to be another. */
  entries(): ListedMessage<T>[] {
    if (this.remuda.hasLostUser) {
      this.#contents = new ListContents(this.remuda.session, undefined, this.#user);
      [this.#shown, this.#former, this.skipped.length] = [[], [], 0];
    }
    const { erasing } = this.remuda.session;
    return erasing.size > 0 ? this.#shown.filter(({ id }) => !erasing.has(id)) : [...this.#shown];
  }

  /**
   * Reads until the range ends, the client closes or `stop` is called. Rejects with the failure that ends a subscription.
   * A preview resolves to whether it is complete.
   */
  follow(withUnsent: boolean): Promise<boolean> {
    this.#following ??= abortable(this.options, () => this.#follow(withUnsent));
    return this.#following;
  }

  stop(): void {
    this.#end.abort();
    this.#close();
    this.#settle?.resolve(false);
  }

  /** Resolves to the number of messages that it has added. */
  async loadEarlier(count = 50, options: Abortable = {}): Promise<number> {
    if (this.plan.position)
      throw RemudaError.client(
        "client/invalid-argument",
        "`after` a position has no `loadEarlier`; open a list `around` it",
      );
    return abortable(options, () => this.#load(checkCount(count), false));
  }

  loadLater(count = 50, options: Abortable = {}): Promise<number> {
    return abortable(options, () => this.#load(checkCount(count), true));
  }

  /** Keeps only the latest messages, until earlier ones load. A list around a position keeps all. */
  trim(count: number): void {
    const limit = Math.min(count, NO_LIMIT);
    if (limit === this.#limit || this.#loads > 0) return;
    this.#limit = limit;
    this.#send("limitList", limit);
  }

  update({ view, offers }: ListUpdate): Verdict[][] {
    try {
      const contents = this.#contents;
      if (view) this.#reports.afterReports(() => contents === this.#contents && this.#show(view), this.#fail);
      return offers.map((offer) => this.#judge(offer));
    } catch (thrown) {
      this.#fail(thrown);
      return [];
    }
  }

  async seek(after: PlaceKey, count: number): Promise<PlaceKey> {
    const body = new TextEncoder().encode(JSON.stringify({ lane: await this.remuda.lane(this.#lane), after, count }));
    const { status, bytes, cause } = await post(this.remuda, "seek", body, { signal: this.#end.signal });
    const place = status === 200 && jsonObject(bytes)?.place;
    if (typeof place !== "string") throw RemudaError.client("client/snapshot-store", cause);
    return place;
  }

  async carry(key: string, start: bigint | null): Promise<bigint | null> {
    const { spec, position, last = 0 } = this.plan;
    const isFromStart = position !== undefined && start === null;
    const numbers = this.remuda.session.numbering?.of(key, isFromStart ? ({ ...spec, from: "start" } as never) : spec);
    if (!numbers) return start;
    const after = this.plan.startsAtItem ? BigInt(this.options.after as bigint) : 0n;
    const found =
      start === null ? await numbers.resume(after) : { after: start, gap: await numbers.gapBefore(start, last) };
    this.#shift = await numbers.shift();
    if (found?.gap) this.#noteGap(found.gap);
    return found?.after ?? null;
  }

  get #lane(): string {
    return this.plan.spec.lanes[0] as string;
  }

  readonly #fail = (thrown: unknown): void => {
    this.#settle?.reject(thrown);
    this.#close();
  };

  async #follow(withUnsent: boolean): Promise<boolean> {
    const { remuda } = this;
    const { signal } = this.#end;
    if (signal.aborted) return false;
    const done = new AbortController();
    const settled = new Promise<boolean>((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    remuda.addEventListener("erasing", () => this.#view && this.changed(), { signal });
    // Without signatures, nobody can tell whose a change is.
    if (remuda.session.authors && !this.plan.preview) this.#watchCompanion(done.signal).catch(this.#fail);
    try {
      return await Promise.race([settled, this.#keepOpen(withUnsent)]);
    } catch (thrown) {
      if (remuda.port.isClosed) return false;
      throw remuda.ended ?? remuda.explain(thrown);
    } finally {
      this.#isFollowing = false;
      done.abort();
    }
  }

  /** A call to a worker that has ended fails. The next call waits for the next worker. */
  async #keepOpen(withUnsent: boolean): Promise<boolean> {
    const { remuda } = this;
    this.#isFollowing = true;
    for (;;) {
      try {
        const isComplete = await this.#open(withUnsent);
        await this.#reports.settled;
        return isComplete;
      } catch (thrown) {
        await this.#reports.settled;
        const isReplaced = this.#generation !== remuda.port.generation;
        if (!isReplaced || !this.#isFollowing || remuda.ended) throw thrown;
      }
    }
  }

  #open(withUnsent: boolean): Promise<boolean> {
    const { remuda } = this;
    this.#close();
    this.#id = ++lastId;
    this.#generation = remuda.port.generation;
    remuda.openLists.set(this.#id, this);
    this.#former = this.#shown.filter(({ message }) => message);
    this.#contents = new ListContents(remuda.session, this.options.parse, this.#user);
    const plan = { ...this.plan, ...this.#resumption(), user: withUnsent ? this.#user : undefined };
    const following = this.#port.call("followList", [this.#id, plan]);
    if (this.#limit < NO_LIMIT) this.#send("limitList", this.#limit);
    if (this.#hasCompanion !== undefined) this.#send("noteCompanion", this.#hasCompanion);
    return following;
  }

  /** The part of the plan that gives a new list the extent of the one before. */
  #resumption(): Partial<ListPlan> {
    const { around, startsAtItem } = this.plan;
    const records = this.#former.flatMap(({ message }) => message?.record ?? []);
    const latest = records.at(-1);
    if (startsAtItem) return latest ? { latestItem: this.#shift.lower(latest.item), latestId: latest.messageId } : {};
    if (!around || !latest) return { restartMark: this.#view?.restartMark };
    const before = records.filter(({ position }) => position < around).length;
    return { before, later: Math.max(0, records.length - before - 1) };
  }

  #close(): void {
    if (!this.remuda.openLists.delete(this.#id)) return;
    if (!this.remuda.port.isClosed) void Promise.allSettled([this.#port.call("closeList", [this.#id])]);
  }

  /** A worker that ends loses the list, and `#open` repeats the call. */
  #send(name: "limitList" | "noteCompanion", value: number | boolean): void {
    if (!this.remuda.openLists.has(this.#id)) return;
    void Promise.allSettled([this.#port.call(name, [this.#id, value as never])]);
  }

  async #load(count: number, isLater: boolean): Promise<number> {
    const { remuda } = this;
    // A failure of the list ends its iteration.
    void Promise.allSettled([this.follow(true)]);
    this.#loads += 1;
    try {
      for (;;) {
        const id = this.#id;
        if (!isLater) this.#limit = NO_LIMIT;
        try {
          const added = await this.#port.call("loadMessages", [id, count, isLater]);
          await this.#reports.settled;
          if (id === this.#id) return added;
        } catch (thrown) {
          await this.#reports.settled;
          const isReplaced = id !== this.#id || this.#generation !== remuda.port.generation;
          if (!isReplaced || !this.#isFollowing || remuda.ended) throw remuda.explain(thrown);
        }
      }
    } finally {
      this.#loads -= 1;
    }
  }

  async #watchCompanion(signal: AbortSignal): Promise<void> {
    const onAnswer = (hasRecords: boolean): void => {
      if (hasRecords === this.#hasCompanion) return;
      this.#hasCompanion = hasRecords;
      this.#send("noteCompanion", hasRecords);
    };
    watchCompanion(this.remuda, companionOf(await this.remuda.lane(this.#lane)), onAnswer, signal);
  }

  #judge(offer: Offer): Verdict[] {
    const { firstHandle, isOfChanges } = offer;
    const verdicts: Verdict[] = [];
    const elements = "own" in offer ? offer.own : this.remuda.receive(offer.page, this.#shift);
    for (const [at, element] of elements.entries()) {
      const verdict =
        "outbox" in element
          ? this.#contents.takeOwn(firstHandle + at, element, isOfChanges)
          : this.#judgeItem(firstHandle + at, element, isOfChanges);
      if (verdict) verdicts.push({ ...verdict, at });
    }
    return verdicts;
  }

  #judgeItem(handle: number, item: Item, isOfChanges: boolean): Omit<Verdict, "at"> | null {
    // The preview of a message whose erasure waits gives way to the message before it.
    if (this.plan.preview && "record" in item && this.remuda.session.erasing.has(item.messageId))
      return { isInvalid: true };
    const taken = this.#contents.takeItem(handle, item, isOfChanges);
    const skipped = taken && "reason" in taken ? taken : null;
    const isReported = !isOfChanges && !this.options.isSilent;
    if (isReported && (skipped || item.kind === "erasure-order")) this.#reports.takeOnce(item, skipped, this.#fail);
    return skipped
      ? skipped.reason === "invalid"
        ? { isInvalid: true }
        : null
      : (taken as Omit<Verdict, "at"> | null);
  }

  #noteGap(item: GapItem): void {
    this.#gap = { reason: "gap", item, positions: [] };
    if (!this.options.isSilent) this.#reports.takeOnce(item, this.#gap, this.#fail);
  }

  #show(view: View): void {
    const contents = this.#contents;
    contents.apply(view);
    this.#view = view;
    const { entries } = contents;
    const isRestored =
      view.isCaughtUp || view.isRestored || entries.filter(({ message }) => message).length >= this.#former.length;
    if (isRestored) this.#former = [];
    this.#shown = this.#former.length > 0 ? withUnsent(this.#former, entries) : entries;
    // Only a new database undoes a catch-up.
    this.isCaughtUp = view.isCaughtUp || (this.isCaughtUp && !view.isNew);
    ({ hasEarlier: this.hasEarlier, hasLater: this.hasLater, hasReadStored: this.hasReadStored } = view);
    // The application may hold the array.
    this.skipped.length = 0;
    if (this.#gap && !view.hasDropped) this.skipped.push(this.#gap);
    for (const skipped of contents.skipped) this.skipped.push(skipped);
    this.#showUnreadable(contents.unreadable);
    if (view.hasOrphans) this.#eraseOrphans();
    this.changed();
    if (view.isComplete) this.#settle?.resolve(true);
  }

  #showUnreadable(entries: readonly OutboxEntry[]): void {
    const known = new Set(this.unreadable.map(({ entry }) => entry));
    const hasNew = entries.some(({ entry }) => !known.has(entry));
    if (hasNew || entries.length !== known.size) this.unreadable = entries;
    if (!hasNew) return;
    const meaning = `A message in lane ${this.#lane} was not sent, because this device has lost its key.`;
    const error = new RemudaError({ code: "encryption/no-key", remedy: "surface", meaning });
    console.warn(`remuda: ${error.message}`);
    this.remuda.report(error);
  }

  #eraseOrphans(): void {
    const { remuda } = this;
    const erasing = remuda.session.loadEraser?.().then((eraser) => eraser.eraseOrphans(remuda, this.#lane));
    erasing?.catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
  }
}

/** `messages`, and then those of `entries` that the lane does not show yet. */
function withUnsent<T>(messages: ListedMessage<T>[], entries: ListedMessage<T>[]): ListedMessage<T>[] {
  const keys = new Set(messages.map(({ key }) => key));
  return messages.concat(entries.filter(({ message, key }) => !message && !keys.has(key)));
}
