/** The iterator of `Messages`, and its `loadEarlier`. The worker chooses the items, and the page parses them. */
import { type Abortable, abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { limited } from "../../common/scheduling.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import { patiently } from "../page/patiently.js";
import type { Remuda } from "../page/remuda.js";
import type { Subscription } from "../page/subscription.js";
import type { Item } from "../types.js";
import { decodeItem, type Message } from "./message.js";
import type { MessagesOptions, ReaderPlan } from "./messages.js";
import { noneIfUnreachable, SkipReports } from "./skip-reports.js";

/** At least this many messages are remembered, and at most twice as many. */
const REMEMBERED = 20_000;

export class MessageLoop<T> {
  readonly subscription: Subscription;
  readonly #reports: SkipReports;
  /** The subscription and the signal of the call whose items are being decoded. */
  #reading: [Subscription, AbortSignal | undefined];
  /** The first item of each recent message. A reader that pages backwards meets a copy before its original. */
  #given = new Map<string, bigint>();
  #givenEarlier = new Map<string, bigint>();
  /** The subscription gives each item once, so the messages of a call that failed wait for the next. */
  readonly #found: Message<T>[] = [];
  readonly #loads = limited(1);

  constructor(
    private readonly remuda: Remuda,
    lane: string,
    private readonly options: MessagesOptions<T>,
    private readonly reader: ReaderPlan,
  ) {
    this.subscription = remuda.subscribe(reader.subscription);
    this.#reading = [this.subscription, undefined];
    this.#reports = new SkipReports(remuda, lane, options.onSkip, (order) => this.#locate(order));
  }

  iterate(): AsyncIterableIterator<Message<T>> {
    const end = new AbortController();
    const messages = this.#generate(end.signal);
    const finish = messages.return.bind(messages);
    return Object.assign(messages, {
      // A generator would take `return` only after its next message.
      return() {
        end.abort();
        return finish(undefined);
      },
    });
  }

  async loadEarlier(count = 50, { signal }: Abortable = {}): Promise<Message<T>[]> {
    if (this.reader.plan.position)
      throw RemudaError.client(
        "client/invalid-argument",
        "`after` a position has no `loadEarlier`; open a list `around` it",
      );
    return abortable({ signal }, () => this.#loads(() => this.#load(count, signal)));
  }

  async *#generate(end: AbortSignal): AsyncGenerator<Message<T>, undefined> {
    const { remuda, reader } = this;
    const signal = this.options.signal ? AbortSignal.any([this.options.signal, end]) : end;
    try {
      for (let source: Subscription | undefined = this.subscription; source && !end.aborted; ) {
        const current: Subscription = source;
        source = undefined;
        // The marked record is gone. Only a subscription from the start reports whether later ones have expired too.
        const onLostStart = (): void => {
          source = remuda.subscribe({ ...reader.subscription, from: "start" });
        };
        const items = current.iterate({ ...reader.plan, onLostStart });
        end.addEventListener("abort", () => void items.return());
        for await (const item of items) {
          const message = this.#decode(item, current, signal);
          if (message instanceof Promise) await message;
          else if (message) yield message;
        }
      }
    } catch (thrown) {
      // Closing the client ends an iteration without an error.
      if (!end.aborted && !remuda.port.isClosed) throw thrown;
    }
  }

  /** Loads further pages in place of skipped records. */
  async #load(count: number, signal: AbortSignal | undefined): Promise<Message<T>[]> {
    const found = this.#found;
    try {
      for (let isFull = true; isFull && (found.length === 0 || found.length < count); ) {
        const missing = found.length > 0 ? count - found.length : count;
        const items = await this.subscription.loadBeforeStart(missing, this.reader.plan, signal);
        const messages: Message<T>[] = [];
        for (const item of items) {
          const message = this.#decode(item, this.subscription, signal);
          if (message instanceof Promise) await message;
          else if (message) messages.push(message);
        }
        found.unshift(...messages);
        isFull = items.length >= missing;
      }
    } catch (thrown) {
      const isOffline = (thrown as RemudaError | null)?.remedy === "retry" && this.remuda.status.connection !== "open";
      if (found.length === 0 || !isOffline) throw thrown;
    }
    signal?.throwIfAborted();
    return found.splice(-count);
  }

  /** The message of an item, or else the promise of its report, if that needs one. */
  #decode(item: Item, source: Subscription, signal: AbortSignal | undefined): Message<T> | Promise<void> | void {
    if ("record" in item && item.isRepeat) return;
    const decoded = decodeItem(item, this.options.parse, this.remuda.session);
    if (decoded && !("reason" in decoded)) return this.#isFirst(decoded) ? decoded : undefined;
    this.#reading = [source, signal];
    return this.#reports.take(item, decoded);
  }

  #isFirst({ record: { item, messageId, fingerprint }, author }: Message<T>): boolean {
    const name = `${messageId} ${fingerprint} ${author}`;
    const first = this.#given.get(name) ?? this.#givenEarlier.get(name) ?? item;
    this.#given.set(name, first);
    if (this.#given.size > REMEMBERED) {
      this.#givenEarlier = this.#given;
      this.#given = new Map();
    }
    return first === item;
  }

  /** A reader that resumes may have handled a record which the device no longer stores. Others must work offline. */
  #locate(order: ErasureOrderItem): Promise<string[]> {
    const [source, signal] = this.#reading;
    const ask = (): Promise<string[]> => source.erasedPositions(order, signal && { signal });
    return this.options.after ? patiently(this.remuda, ask, signal) : ask().catch(noneIfUnreachable);
  }
}
