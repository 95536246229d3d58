/**
 * The list that an application sees: a lane's messages, with their edits and reactions applied.
 *
 * ```text
 * MessageList or Surroundings   the lane's messages ─┐
 * MessageList of the companion  opens once that has a record, and reaches back to the oldest message ─┴─▶ Changes
 * ```
 */
import type { Abortable } from "../../../common/abort.js";
import { Backoff } from "../../../common/backoff.js";
import { companionOf } from "../../../common/companion.js";
import { unlessOffline } from "../../../common/failure.js";
import type { Remuda } from "../../page/remuda.js";
import type { OutboxEntry } from "../../types.js";
import { type Change, LATEST_CHANGES } from "../change.js";
import type { Parse, Skipped } from "../message.js";
import { type ListPlan, MessageList } from "../message-list.js";
import { OwnMessages } from "../own-messages.js";
import type { ListedMessage } from "../unsent.js";
import { Changes } from "./changes.js";
import { watchCompanion } from "./companion-watch.js";

const EARLIER_CHANGES = 256;

/** The messages of a lane without their changes: a `MessageList`, or the `Surroundings` of a position. */
export interface Source<T>
  extends Pick<
    MessageList<T>,
    "shown" | "isCaughtUp" | "hasEarlier" | "hasPassed" | "unreadable" | "entries" | "follow" | "stop" | "loadEarlier"
  > {
  readonly hasLater?: boolean;
  loadLater?(count?: number, options?: Abortable): Promise<number>;
  trim?(count: number): void;
}

export interface ConversationPlan<T> {
  lane: string;
  parse: Parse<T> | undefined;
  open(changed: () => void, skipped: Skipped[]): Source<T>;
  planChanges(companion: string): ListPlan<Change>;
}

export class Conversation<T> {
  #messages: Source<T>;
  #companion: MessageList<Change> | undefined;
  readonly #changes: Changes<T>;
  #areChangesStale = false;
  /** The changes of erased messages for which it has asked the endpoint. */
  readonly #orphans = new WeakSet<object>();
  /** False until the stored changes are read. The list would otherwise show old text for a moment. */
  #isReady = false;
  /** Whether the provider has said if the companion has records. */
  #isAnswered = false;
  #isCaughtUp = false;
  /** Whether the caller has missed a change of the list while it was not ready. */
  #isDue = false;
  #wake = (): void => undefined;
  /** True until the first load of earlier changes has ended, unless the list has shown messages before. */
  #isFirstCover = true;
  /** While earlier messages wait for their changes, the list starts at this position. */
  #shownFrom = "";
  #isCovering = false;
  #fail: (thrown: unknown) => void = () => undefined;
  readonly #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly plan: ConversationPlan<T>,
    private readonly changed: () => void,
    readonly skipped: Skipped[] = [],
  ) {
    this.#changes = new Changes(plan.parse);
    this.#messages = plan.open(this.#update, this.skipped);
  }

  get isCaughtUp(): boolean {
    const hasChanges = this.#companion ? this.#companion.isCaughtUp && !this.#lacksChanges : this.#isAnswered;
    this.#isCaughtUp ||= this.#isReady && this.#messages.isCaughtUp && hasChanges;
    return this.#isCaughtUp && this.#messages.isCaughtUp;
  }

  /** Whether it has read records, and their stored changes. */
  get hasReadStored(): boolean {
    return this.#isReady && this.#messages.hasPassed && !(this.#isFirstCover && this.#lacksChanges);
  }

  get hasEarlier(): boolean {
    return this.#messages.hasEarlier;
  }

  get hasLater(): boolean {
    return this.#messages.hasLater ?? false;
  }

  get unreadable(): readonly OutboxEntry[] {
    const changes = this.#companion?.unreadable ?? [];
    return changes.length > 0 ? [...this.#messages.unreadable, ...changes] : this.#messages.unreadable;
  }

  /** The number of messages that were read from the lane. */
  get count(): number {
    return this.#messages.shown.length;
  }

  entries(): ListedMessage<T>[] {
    if (this.#areChangesStale) this.#changes.set(this.#companion?.entries() ?? []);
    this.#areChangesStale = false;
    this.#eraseOrphans();
    const isWaiting = this.#isFirstCover && this.#lacksChanges;
    const from = isWaiting ? (this.#companion?.messages[0]?.position ?? "") : this.#shownFrom;
    const { erasing } = this.remuda.session;
    const all = this.#messages.entries();
    const isShown = ({ id, message }: ListedMessage<T>): boolean =>
      !erasing.has(id) && (!message || message.position >= from);
    const entries = from || erasing.size > 0 ? all.filter(isShown) : all;
    if (!isWaiting && entries.some(({ message }) => message)) this.#isFirstCover = false;
    return this.#changes.apply(entries);
  }

  /** Reads until the range ends, the client closes or `stop` is called. Rejects with the failure that ends a subscription. */
  async follow(withUnsent: boolean): Promise<void> {
    const failed = new Promise<never>((_, reject) => {
      this.#fail = (thrown) => this.remuda.ended || this.#end.signal.aborted || reject(thrown);
    });
    this.remuda.addEventListener("erasing", this.#update, { signal: this.#end.signal });
    this.#followCompanion(withUnsent).catch(this.#fail);
    const messages = this.#messages.follow(withUnsent, (list) => {
      this.#messages = list;
    });
    try {
      await Promise.race([messages.then(() => this.#untilComplete()), failed]);
    } finally {
      this.stop();
      this.#release();
    }
  }

  stop(): void {
    this.#end.abort();
    this.#messages.stop();
    this.#companion?.stop();
  }

  /** Resolves to the number of messages that it has added. */
  async loadEarlier(count?: number, options?: Abortable): Promise<number> {
    if (this.#companion) this.#shownFrom ||= this.#messages.shown[0]?.position ?? "";
    try {
      const added = await this.#messages.loadEarlier(count, options);
      await this.#cover().catch(unlessOffline);
      return added;
    } finally {
      if (this.#shownFrom) this.changed();
      this.#shownFrom = "";
    }
  }

  async loadLater(count?: number, options?: Abortable): Promise<number> {
    return this.#messages.loadLater?.(count, options) ?? 0;
  }

  /** Drops all but the latest messages. A list around a position keeps all. */
  trim(count: number): void {
    this.#messages.trim?.(count);
  }

  /** A provider without range reads has no earlier messages to give. */
  markComplete(): void {
    this.#messages.hasEarlier = false;
  }

  readonly #update = (): void => {
    this.#keepCovering();
    if (this.#isReady) this.changed();
    else this.#isDue = true;
    this.#wake();
  };

  #release(): void {
    this.#isReady = true;
    if (this.#isDue) this.changed();
    this.#isDue = false;
    this.#wake();
  }

  /** A list with `through` ends only after its changes. */
  async #untilComplete(): Promise<void> {
    const { signal } = this.#end;
    signal.addEventListener("abort", () => this.#wake());
    const unwatch = this.remuda.statuses.watch(null, () => this.#wake());
    while (this.#messages.isCaughtUp && !this.isCaughtUp && !signal.aborted && this.#canCatchUp)
      await new Promise<void>((resolve) => (this.#wake = resolve));
    unwatch();
  }

  get #canCatchUp(): boolean {
    return !this.remuda.ended && (!this.#isReady || !/waiting|idle/.test(this.remuda.status.connection));
  }

  async #followCompanion(withUnsent: boolean): Promise<void> {
    const { remuda } = this;
    const { signal } = this.#end;
    const companion = companionOf(await remuda.lane(this.plan.lane));
    const open = (): void => this.#openCompanion(companion, withUnsent);
    const onAnswer = (hasRecords: boolean): void => {
      const isNews = !this.#isAnswered && this.#messages.isCaughtUp;
      this.#isAnswered = true;
      if (hasRecords) open();
      else if (isNews) this.#update();
    };
    // Without signatures, nobody can tell whose a change is.
    if (!remuda.session.authors) {
      onAnswer(false);
      return this.#release();
    }
    watchCompanion(remuda, companion, onAnswer, signal);
    const onRows = (rows: unknown[]): unknown => rows.length > 0 && open();
    if (withUnsent) OwnMessages.of(remuda).add({ lane: companion, onRows, onError: this.#fail }, signal);
    const stored = await remuda.subscribe({ lanes: [companion], from: LATEST_CHANGES }).storedBefore(null, 1);
    if (stored.page.length > 0) open();
    else this.#release();
  }

  /** A device that was offline can send a change of a message that is erased. Any reader then has that erased too. */
  #eraseOrphans(): void {
    for (const { item } of this.skipped) {
      const orphan = item.kind === "erased" && this.#changes.lastOf(item.messageId);
      if (!orphan || !this.isCaughtUp || this.#orphans.has(orphan)) continue;
      this.#orphans.add(orphan);
      const erasing = this.remuda.session.loadEraser?.().then((it) => it.eraseOrphans(this.remuda, this.plan.lane));
      erasing?.catch((thrown: unknown) => this.remuda.ended || this.remuda.report(thrown));
    }
  }

  #openCompanion(companion: string, withUnsent: boolean): void {
    if (this.#companion || this.#end.signal.aborted) return;
    this.#companion = new MessageList(this.remuda, this.plan.planChanges(companion), () => {
      const { messages, skipped, isCaughtUp } = this.#companion as MessageList<Change>;
      this.#areChangesStale = true;
      this.#isReady ||= messages.length + skipped.length > 0 || isCaughtUp;
      this.#update();
    });
    const onReplaced = (list: MessageList<Change>): void => {
      this.#companion = list;
    };
    this.#companion.follow(withUnsent, onReplaced).catch(this.#fail);
  }

  /** Whether the companion may have unread changes of the oldest message. A change follows its message. */
  get #lacksChanges(): boolean {
    const [oldest] = this.#messages.shown;
    if (!oldest || !this.#companion?.hasEarlier) return false;
    const [first] = this.#companion.messages;
    return first ? first.position > oldest.position : this.#companion.isCaughtUp;
  }

  /** Loads the changes back to the oldest message. Offline, it loads the stored ones. */
  async #cover(): Promise<void> {
    const { signal } = this.#end;
    while (this.#lacksChanges) {
      const added = await this.#companion?.loadEarlier(EARLIER_CHANGES, { signal });
      if (added === 0) return;
    }
  }

  /** As `#cover`, through any outage. */
  #keepCovering(): void {
    if (this.#isCovering || !this.#lacksChanges) return;
    this.#isCovering = true;
    const { signal } = this.#end;
    const cover = async (): Promise<void> => {
      for (const backoff = new Backoff({ firstMs: 500 }); this.#lacksChanges && !this.remuda.ended; ) {
        await this.#cover().catch(unlessOffline);
        const wasFirst = this.#isFirstCover;
        this.#isFirstCover = false;
        if (wasFirst) this.#update();
        if (this.#lacksChanges) await backoff.wait({ signal });
      }
      this.#isCovering = false;
    };
    cover().catch(this.#fail);
  }
}
