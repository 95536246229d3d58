/** The body of `Messages.list`. */
import type { Abortable } from "../common/abort.js";
import type { RemudaError } from "../common/error.js";
import type { ErasureOrderItem } from "./erasure-types.js";
import type { Message, Skipped } from "./message.js";
import type { Messages } from "./messages.js";
import { afterOrder, isErasedBy } from "./placed.js";
import type { Remuda } from "./remuda.js";
import type { OutboxEntry } from "./types.js";
import type { ListedMessage, UnsentMessages } from "./unsent.js";

/** Yields the whole list after each change, oldest first. It throws the failure that ends the subscription. */
export interface ListedMessages<T> extends AsyncIterableIterator<readonly ListedMessage<T>[]> {
  /**
   * Whether the latest list has the messages that the provider had when the subscription opened. Until then, an empty list may still be loading.
   * A list is also yielded when it becomes true.
   * It stays false after an offline start until the client connects, and with a provider without range reads.
   */
  readonly caughtUp?: boolean;
  /** The gaps and the records that are no messages, as far as the list has read. A list is yielded after each gap and each erasure. */
  readonly skipped: readonly Skipped[];
  /** The user's messages that have failed because the device has lost their key. They have no `data`. Each stays until it is dismissed. */
  readonly unreadable: readonly OutboxEntry[];
  /** Adds `count` earlier messages to the front of the list, 50 by default. Resolves to the number that it found. */
  loadEarlier(count?: number, options?: Abortable): Promise<number>;
}

/** What a list learns from its iterator, besides the messages. */
export interface ListListener<T> {
  /** The iterator has given the messages that the provider had when the subscription opened. */
  onCaughtUp(): void;
  /** These messages precede the iterator's first. */
  onEarlier(earlier: Message<T>[]): void;
  onSkip(skipped: Skipped): void;
}

/** `last` is the number of latest messages that the list starts with, or zero. */
export function listMessages<T>(
  remuda: Remuda,
  open: (listener: ListListener<T>) => Messages<T>,
  unsent: UnsentMessages<T>,
  last: number,
): ListedMessages<T> {
  let isCaughtUp = false;
  let isListCaughtUp = false;
  const markCaughtUp = (): void => {
    if (isCaughtUp) return;
    isCaughtUp = true;
    changed();
  };
  let hasErasure = false;
  let isFilling = false;
  /** Erased records and orders take places among the latest records, so earlier messages make up for them. */
  const fill = (): void => {
    if (isFilling) return;
    isFilling = hasErasure && messages.length < last;
    if (!isFilling) {
      markCaughtUp();
      return;
    }
    const earlier = source.loadEarlier(last - messages.length, { signal: end.signal });
    earlier.then(prepend, unlessOffline).then(markCaughtUp, fail);
  };
  const prepend = (earlier: Message<T>[]): void => {
    messages.unshift(...earlier);
    changed();
  };
  const skipped: Skipped[] = [];
  const skip = (entry: Skipped): void => {
    const { item } = entry;
    hasErasure ||= entry.reason === "erased";
    if (item.kind === "erasure-order") {
      erase(item);
      return;
    }
    skipped.push(entry);
    if (item.kind === "erased") unsent.forget(item.messageId);
    if (entry.reason === "gap" || entry.reason === "erased") changed();
  };
  /** Leaves the list as a new reader would have it. */
  const erase = (order: ErasureOrderItem): void => {
    for (const [index, { item }] of skipped.entries()) {
      const after = afterOrder(item, order);
      if (after !== item) skipped[index] = { reason: "erased", item: after };
    }
    const erased = messages.filter(({ record }) => isErasedBy(order, record));
    messages = messages.filter(({ record }) => !isErasedBy(order, record));
    for (const { record } of erased) skip({ reason: "erased", item: afterOrder(record, order) });
  };
  const source = open({ onCaughtUp: fill, onEarlier: prepend, onSkip: skip });
  const [end, reader] = [new AbortController(), source[Symbol.asyncIterator]()];
  let messages: Message<T>[] = [];
  const failures: unknown[] = [];
  let [isChanged, wake] = [false, (): void => undefined];
  const changed = (): void => {
    isChanged = true;
    wake();
  };
  const stop = (): void => {
    end.abort();
    wake();
  };
  const fail = (thrown: unknown): void => {
    if (!end.signal.aborted && !remuda.port.isClosed) failures.push(thrown);
    stop();
  };
  const read = async (): Promise<void> => {
    for (let next = await reader.next(); !next.done; next = await reader.next()) {
      messages.push(next.value);
      changed();
    }
    // A read with `through` has reached its end.
    if (!end.signal.aborted && !remuda.port.isClosed) markCaughtUp();
  };
  async function* generate(): AsyncGenerator<readonly ListedMessage<T>[], undefined> {
    read().then(stop, fail);
    unsent.follow(end.signal, changed).catch(fail);
    try {
      for (;;) {
        if (!isChanged && !end.signal.aborted) await new Promise<void>((resolve) => (wake = resolve));
        // Messages that arrive together are drawn together.
        await new Promise((resolve) => setTimeout(resolve));
        const isLast = end.signal.aborted;
        // The last list of a user who was signed out is empty.
        const isDue = isChanged || remuda.hasLostUser;
        isChanged = false;
        isListCaughtUp = isCaughtUp;
        if (isDue) yield unsent.after(messages);
        if (isLast && failures.length > 0) throw failures[0];
        if (isLast) return;
      }
    } finally {
      stop();
      await reader.return?.();
    }
  }
  const lists = generate() as ReturnType<typeof generate> & Pick<ListedMessages<T>, "unreadable">;
  const finish = lists.return.bind(lists);
  Object.defineProperty(lists, "caughtUp", { get: (): boolean => isListCaughtUp });
  Object.defineProperty(lists, "unreadable", { get: (): readonly OutboxEntry[] => unsent.unreadable });
  return Object.assign(lists, {
    skipped,
    // A generator would take `return` only after its next list.
    return() {
      stop();
      return finish(undefined);
    },
    async loadEarlier(count?: number, options?: Abortable): Promise<number> {
      const earlier = await source.loadEarlier(count, options);
      prepend(earlier);
      return earlier.length;
    },
  });
}

/** An offline list has the messages that the device has stored. */
function unlessOffline(thrown: unknown): void {
  if ((thrown as RemudaError | null)?.remedy !== "retry") throw thrown;
}
