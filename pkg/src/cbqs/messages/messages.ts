/**
 * The body of `Remuda.messages`. This folder runs in the page, and turns the records of one lane into messages.
 *
 * 1. The reader in the worker chooses the records, decrypts them and judges their authors.
 * 2. The page parses each record. It skips one that is no message, and passes that to `onSkip`.
 * 3. An iterator gives each message once, and ends at `through` if that is set.
 * 4. The worker keeps a list, with the user's unsent messages, the edits and the reactions. The page keeps its contents.
 * 5. A reader ends with its iterator, its signal or its client.
 */
import type { Abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import type { HistoryOptions } from "../page/pager.js";
import type { Remuda, SubscribeOptions } from "../page/remuda.js";
import type { Subscription } from "../page/subscription.js";
import type { AppendTicket } from "../page/ticket.js";
import type { ReadPlan } from "../reader-types.js";
import type { AppendRecord } from "../types.js";
import { loadCalls, type MessageActions, messageActions } from "./conversation/actions.js";
import type { ChangesOptions, MessageChange } from "./conversation/change-loop.js";
import { type ListedMessages, listMessages } from "./listed-messages.js";
import type { Decodable, Message, Parse, Skipped } from "./message.js";
import { decodeRecord, encodeData } from "./message.js";
import { MessageLoop } from "./message-loop.js";
import { NEAR_END, toPosition, toRange } from "./message-range.js";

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
  const loop = new MessageLoop(remuda, lane, options ?? {}, planReader(remuda, lane, options));
  const parse = options?.parse;
  const chat = { remuda, lane, parse };
  const isAround = options?.around !== undefined;
  // A bad position is refused by this call, and not by the list.
  if (isAround) (await loadCalls()).planList(remuda, lane, options);
  const refuse = (): never => {
    throw RemudaError.client("client/invalid-argument", "`around` is for `list()`; a loop starts with `after`");
  };
  return {
    subscription: loop.subscription,
    loadEarlier: async (count, given) => (isAround ? refuse() : loop.loadEarlier(count, given)),
    [Symbol.asyncIterator]: () => (isAround ? refuse() : loop.iterate()),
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

/** The subscription of a loop or a list, and the part of its items that they read. */
export interface ReaderPlan {
  subscription: Parameters<Remuda["subscribe"]>[0] & { after: bigint | number };
  plan: ReadPlan;
}

/** Throws `client/invalid-argument`. */
export function planReader<T>(remuda: Remuda, lane: string, options: MessagesOptions<T> | undefined): ReaderPlan {
  const { session } = remuda;
  const { parse, onSkip, from, after, through, around: _, onGap = "accept", ...rest } = options ?? {};
  for (const [name, value] of Object.entries({ parse, onSkip }))
    if (value !== undefined && typeof value !== "function")
      throw RemudaError.client("client/invalid-argument", `\`${name}\` must be a function, not this ${typeof value}`);
  const range = toRange({ from, after, through }, session);
  const wantsLatest = through === "now" && typeof from === "object" && !after;
  return {
    subscription: {
      ...rest,
      lanes: [remuda.checkLane(lane)],
      after: range.position ? 0 : ((after ?? 0) as bigint),
      from: range.position ? NEAR_END : (from ?? "start"),
      onGap,
      // A hole hides the erasure orders in it. Only an owner's facts announce them otherwise.
      ...(wantsLatest && session.facts && { mayLeap: true }),
    },
    plan: {
      ...range,
      isSuccessor: session.streams !== undefined && Boolean(range.position || range.through),
      waitsForKeys: true,
      // An iterator gives each message once, so it waits until it can judge the author.
      waitsForAuthors: Boolean(session.authors?.source.fetch),
    },
  };
}
