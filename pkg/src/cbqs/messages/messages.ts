/**
 * The body of `Remuda.messages`. This folder runs in the page, and turns the records of one lane into messages.
 *
 * 1. A reader opens a subscription at the requested start. The worker decrypts its records and judges their authors.
 * 2. The page parses each record. It skips one that is no message, and passes that to `onSkip`.
 * 3. An iterator gives each message once, and ends at `through` if that is set.
 * 4. A list also has the user's unsent messages, and loads earlier ones on request.
 *    `conversation/` applies the edits and reactions of the lane's companion to it.
 * 5. A reader ends with its iterator, its signal or its client.
 */
import { type Abortable, abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import type { ItemIterator } from "../../runtime/items.js";
import { authorError } from "../author-error.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import type { HistoryOptions } from "../page/pager.js";
import { patiently } from "../page/patiently.js";
import type { Remuda, SubscribeOptions } from "../page/remuda.js";
import type { Subscription } from "../page/subscription.js";
import type { AppendTicket } from "../page/ticket.js";
import type { AppendRecord, Item } from "../types.js";
import { loadCalls, type MessageActions, messageActions } from "./conversation/actions.js";
import type { ChangesOptions, MessageChange } from "./conversation/change-loop.js";
import { type ListedMessages, listMessages } from "./listed-messages.js";
import type { Decodable, Message, Parse, Skipped } from "./message.js";
import { decodeRecord, encodeData } from "./message.js";
import { MessageFilter } from "./message-filter.js";
import { readItems, unlessClosed } from "./message-items.js";
import { prepareLatest } from "./message-latest.js";
import type { ListListener, ListSource } from "./message-list.js";
import { NEAR_END, type Reader, readRange, toPosition, toRange } from "./message-range.js";
import { isHole } from "./placed.js";
import { markAt, presentEnd, untilPassed } from "./range-end.js";

/** Options of `Remuda.messages`. Unlike in `subscribe`, `from` defaults to `"start"` on both classes, and `onGap` to `"accept"`. */
export interface MessagesOptions<T> extends HistoryOptions, Omit<SubscribeOptions, "after"> {
  /** Starts after this item number, or after a `position` of a message or of `changes()`. A position needs no stored data. */
  after?: bigint | number | string | null | undefined;
  /**
   * `"now"` ends the iteration after every message that was durable when it began, by the provider's word. It waits while offline.
   * A `position` ends it with that record, or with the gap in its place. With null, which `changes()` gives for an expired record, it ends at once.
   * It throws `client/stream-rolled-back` if a recovered or migrated stream has neither that record nor a later one.
   * It throws `client/invalid-argument` for a position of another stream, or if the lane of a standard stream ends before it.
   */
  through?: string | null | undefined;
  /**
   * Opens `list()` around the message at this position, with 25 messages on each side. `loadEarlier` and `loadLater` page from there.
   * The list throws `client/no-message` if the lane has no record there. It cannot be combined with `from`, `after` or `through`.
   */
  around?: string | undefined;
  /** Checks each JSON value and gives it its type, as a schema's `parse` does. Without it, `T` is only the writers' word. */
  parse?: Parse<T>;
  /**
   * Called for each gap and each record that is no message, before the messages that follow it.
   * Without it, a gap and a refused author are `failure` events of the client, and a gap is also logged.
   */
  onSkip?(skipped: Skipped): void;
}

/** The JSON messages of one lane. Iterating yields the stored messages, then new ones, and throws the failure that ends the subscription. */
export interface Messages<T> extends AsyncIterable<Message<T>>, MessageActions<T> {
  /** The records behind the messages, for instance for `caughtUp` and `prune`. */
  readonly subscription: Subscription;
  /** Stores `data` in the outbox. Throws `client/invalid-argument` if it is not JSON or `parse` refuses it, and the errors of `Remuda.append`. */
  append(data: T, options?: Omit<AppendRecord, "lane" | "payload"> & Abortable): Promise<AppendTicket>;
  /**
   * Resolves to `count` messages before the oldest so far, oldest first. The default is 50.
   * Fewer mean that the retained history starts there, or that the client is not connected and no more are stored.
   */
  loadEarlier(count?: number, options?: Abortable): Promise<Message<T>[]>;
  /** Follows the lane as one list, with edits and reactions applied, and the user's unsent and failed messages at its end. */
  list(): ListedMessages<T>;
  /** Yields the edits and reactions of the lane's messages, in their order. `after` takes the `position` of one of them. */
  changes(options?: ChangesOptions): AsyncIterable<MessageChange<T>>;
  /** Decodes a record from another source, such as a work queue. Returns null if it is no message. */
  decode<Source extends Decodable>(record: Source): Message<T, Source> | null;
}

export async function openMessages<T>(
  remuda: Remuda,
  lane: string,
  options?: MessagesOptions<T>,
): Promise<Messages<T>> {
  const { subscription, loadEarlier, [Symbol.asyncIterator]: iterator } = openReader(remuda, lane, options);
  const parse = options?.parse;
  const chat = { remuda, lane, parse };
  const isAround = options?.around !== undefined;
  // A bad position is refused by this call, and not by the list.
  if (isAround) (await loadCalls()).planList(remuda, lane, options);
  const refuse = (): never => {
    throw RemudaError.client("client/invalid-argument", "`around` is for `list()`; a loop starts with `after`");
  };
  return {
    subscription,
    loadEarlier: isAround ? async () => refuse() : loadEarlier,
    [Symbol.asyncIterator]: isAround ? refuse : iterator,
    append: async (data, { signal, ...record } = {}) =>
      remuda.append({ ...record, lane, payload: encodeData(data, parse) }, signal && { signal }),
    list: () => listMessages(remuda, lane, options),
    async *changes(given) {
      yield* (await loadCalls()).readChanges(chat, given);
    },
    ...messageActions(chat),
    decode(record) {
      const decoded = decodeRecord(record, parse, remuda.session);
      return "reason" in decoded ? null : decoded;
    },
  };
}

/**
 * The code of lists that the hooks and the inbox need. They get it from their client.
 * Node's bundle of the client can then contain it, and a process loads fewer files.
 */
export const LISTS = { messageActions, toPosition, loadCalls };

/** The one reader of messages. */
export function openReader<T>(
  remuda: Remuda,
  lane: string,
  options: MessagesOptions<T> | undefined,
  listener?: ListListener<T>,
): ListSource<T> & Pick<Messages<T>, "subscription"> {
  const { parse, onSkip, from, after, through, around: _, onGap = "accept", ...rest } = options ?? {};
  for (const [name, value] of Object.entries({ parse, onSkip }))
    if (value !== undefined && typeof value !== "function")
      throw RemudaError.client("client/invalid-argument", `\`${name}\` must be a function, not this ${typeof value}`);
  const range = toRange({ from, after, through }, remuda.session);
  const afterItem = range.after ? 0 : ((after ?? 0) as bigint);
  const spec = { ...rest, lanes: [remuda.checkLane(lane)], after: afterItem, onGap };
  const start = range.after ? NEAR_END : (from ?? "start");
  const wantsLatest = typeof from === "object" && from !== null && !after;
  // A hole hides the erasure orders in it. Only an owner's facts announce them otherwise.
  const leaping = wantsLatest && remuda.session.facts ? { mayLeap: true as const } : {};
  const isLatest = through === "now" && wantsLatest;
  const subscription = remuda.subscribe({ ...spec, from: start, ...(listener && !through && leaping) });
  const filter = new MessageFilter(remuda.session, parse, (skipped) => {
    listener?.onSkip(skipped);
    if (onSkip) onSkip(skipped);
    else reportSkip(remuda, lane, skipped);
  });
  const toMessages = (item: Item): Message<T>[] => {
    listener?.onItem(item);
    return isHole(item) ? [] : filter.take(item);
  };
  // Only the application's `onSkip` needs the positions of an order.
  const locate = async (items: Item[], signal?: AbortSignal, source = subscription): Promise<void> => {
    const find = (order: ErasureOrderItem): Promise<string[]> => {
      const ask = (): Promise<string[]> => source.erasedPositions(order, signal && { signal });
      // A reader that resumes may have handled a record which the device no longer stores. Others must work offline.
      return after && !listener ? patiently(remuda, ask, signal) : ask().catch(noneIfUnreachable);
    };
    if (onSkip) await filter.locate(items, find);
  };
  const itemsOf = (source: Subscription, signal: AbortSignal): ItemIterator => {
    if (through === "now") {
      const goal = presentEnd(remuda, source, lane, signal);
      const items: ItemIterator = source.iterateTowards({
        goal,
        onReached: () => void items.return(),
        holdsBack: remuda,
      });
      return items;
    }
    if (!listener) return source[Symbol.asyncIterator]();
    const prepend = async (earlier: Item[]): Promise<void> => {
      await locate(earlier, signal);
      listener.onEarlier(earlier.flatMap(toMessages));
    };
    const caughtUp = range.after || range.through ? source.caughtUp({ signal }) : source.fillList(prepend, signal);
    const goal = caughtUp.then((isCaughtUp) => () => isCaughtUp);
    return source.iterateTowards({ goal, onReached: listener.onCaughtUp });
  };
  // A list shows an unchecked message, and judges it again later. An iterator gives each message once.
  const reading = { itemsOf, waitsForAuthors: !listener };
  const catchUp = (signal: AbortSignal): AsyncIterable<Item> =>
    readItems(remuda, remuda.subscribe({ ...spec, from: start, ...leaping }), reading, signal);
  const prepare = isLatest ? prepareLatest(remuda, subscription, from.last, catchUp) : undefined;
  return {
    subscription,
    ...pageBackwards(remuda, subscription, { locate, toMessages }, prepare),
    async reread(number) {
      const items = await subscription.loadEarlier(1, { before: number + 1n });
      return items.filter(({ item }) => item === number).flatMap(toMessages);
    },
    async mark(signal) {
      if (from !== "now" || !(await subscription.caughtUp({ signal }))) return undefined;
      return markAt(remuda.session, await subscription.boundary({ signal }));
    },
    ...(range.after && {
      loadEarlier: () =>
        Promise.reject(RemudaError.client("client/invalid-argument", "a position has no `loadEarlier`")),
    }),
    [Symbol.asyncIterator]() {
      const end = new AbortController();
      const signal = rest.signal ? AbortSignal.any([rest.signal, end.signal]) : end.signal;
      let current = subscription;
      const open = (from: HistoryOptions["from"] = start): Reader => {
        const source = from === start ? subscription : remuda.subscribe({ ...spec, from });
        current = source;
        const read = (until: AbortSignal): Reader["items"] => readItems(remuda, source, reading, until);
        if (!range.through) return { subscription: source, items: read(signal) };
        const bounds = { afterItem, through: range.through, isNearEnd: from === NEAR_END };
        return { subscription: source, items: untilPassed(remuda, source, read, bounds, signal) };
      };
      const decoding = { locate: (items: Item[]) => locate(items, signal, current), toMessages };
      return iterate(remuda, readRange(remuda, open, range, signal, prepare), end, decoding);
    },
  };
}

interface Decoding<T> {
  /** Prepares the orders among these items for `toMessages`. */
  locate(items: Item[], signal?: AbortSignal): Promise<void>;
  toMessages(item: Item): Message<T>[];
}

function noneIfUnreachable(error: RemudaError): string[] {
  if (error?.remedy !== "retry") throw error;
  return [];
}

/** Other skipped records may be no messages at all, so only `onSkip` gets them. */
function reportSkip(remuda: Remuda, lane: string, { reason }: Skipped): void {
  if (reason === "author") remuda.report(authorError("client/author-rejected", `a message in lane ${lane}`));
  if (reason !== "gap") return;
  const error = RemudaError.client("client/messages-missing", `lane ${lane}`);
  console.warn(`remuda: ${error.message}`);
  remuda.report(error);
}

function iterate<T>(
  remuda: Remuda,
  items: AsyncIterable<Item>,
  end: AbortController,
  { locate, toMessages }: Decoding<T>,
): AsyncIterableIterator<Message<T>> {
  async function* generate(): AsyncGenerator<Message<T>, undefined> {
    try {
      for await (const item of items) {
        if (item.kind === "erasure-order") await locate([item]);
        yield* toMessages(item);
      }
    } catch (thrown) {
      if (!end.signal.aborted) unlessClosed(remuda)(thrown);
    }
  }
  const messages = generate();
  const finish = messages.return.bind(messages);
  return Object.assign(messages, {
    // A generator would take `return` only after its next message.
    return() {
      end.abort();
      return finish(undefined);
    },
  });
}

/** Loads further pages in place of skipped records. */
function pageBackwards<T>(
  remuda: Remuda,
  subscription: Subscription,
  { locate, toMessages }: Decoding<T>,
  prepare?: (signal?: AbortSignal) => Promise<unknown>,
): Pick<ListSource<T>, "loadEarlier" | "rewind"> {
  /** The subscription gives each item once, so the messages of a call that failed wait for the next. */
  const found: Message<T>[] = [];
  /** Set once a list has dropped its oldest messages. */
  let before: bigint | undefined;
  let turn: Promise<unknown> = Promise.resolve();
  const load = async (count: number, signal: AbortSignal | undefined): Promise<Message<T>[]> => {
    if (prepare) await prepare(signal);
    try {
      for (let isFull = true; isFull && (found.length === 0 || found.length < count); ) {
        const missing = found.length > 0 ? count - found.length : count;
        const asked = before;
        const items = await subscription.loadEarlier(missing, {
          ...(signal && { signal }),
          ...(before !== undefined && { before }),
        });
        await locate(items, signal);
        // The list has got another start meanwhile.
        if (asked !== before) continue;
        if (before !== undefined) before = items[0]?.item ?? before;
        found.unshift(...items.flatMap(toMessages));
        isFull = items.length >= missing;
      }
    } catch (thrown) {
      const isOffline = (thrown as RemudaError | null)?.remedy === "retry" && remuda.status.connection !== "open";
      if (found.length === 0 || !isOffline) throw thrown;
    }
    signal?.throwIfAborted();
    return found.splice(-count);
  };
  return {
    loadEarlier(count = 50, { signal } = {}) {
      const loaded = turn.then(() => load(count, signal));
      turn = Promise.allSettled([loaded]);
      return abortable({ signal }, () => loaded);
    },
    rewind(item) {
      found.length = 0;
      before = item;
    },
  };
}
