/** The body of `Messages.list`. */
import type { Abortable } from "../../common/abort.js";
import type { Remuda } from "../page/remuda.js";
import type { OutboxEntry } from "../types.js";
import { loadCalls } from "./conversation/actions.js";
import type { ListedMessage } from "./listed-message.js";
import type { Skipped } from "./message.js";
import type { MessageList } from "./message-list.js";
import type { MessagesOptions } from "./messages.js";

/** Yields the whole list after each change, oldest first. It throws the failure that ends the subscription. */
export interface ListedMessages<T> extends AsyncIterableIterator<readonly ListedMessage<T>[]> {
  /**
   * Whether the latest list has the messages that the provider had when the subscription opened. Until then, an empty list may still be loading.
   * A list is also yielded when it becomes true.
   * It stays false after an offline start until the client connects, and with a provider without range reads.
   */
  readonly caughtUp?: boolean;
  /** The gaps and the records that are no messages, as far as the list has read. A list is yielded after each. */
  readonly skipped: readonly Skipped[];
  /** The user's messages that have failed because the device has lost their key. They have no `data`. Each stays until it is dismissed. */
  readonly unreadable: readonly OutboxEntry[];
  /** Adds `count` earlier messages to the front of the list, 50 by default. Resolves to the number that it found. */
  loadEarlier(count?: number, options?: Abortable): Promise<number>;
  /** True until a list with `around` has reached the latest messages. It then follows new ones, and shows unsent ones. */
  readonly hasLater: boolean;
  /** Adds `count` later messages to the end of a list with `around`, 50 by default. Resolves to the number that it found. */
  loadLater(count?: number, options?: Abortable): Promise<number>;
}

export function listMessages<T>(
  remuda: Remuda,
  lane: string,
  options: MessagesOptions<T> | undefined,
): ListedMessages<T> {
  let isChanged = false;
  let wake = (): void => undefined;
  const onChange = (): void => {
    isChanged = true;
    wake();
  };
  const skipped: Skipped[] = [];
  let opened: MessageList<T> | undefined;
  let isReturned = false;
  const open = async (): Promise<MessageList<T>> => {
    const calls = await loadCalls();
    opened ??= new calls.MessageList(remuda, calls.planList(remuda, lane, options), options ?? {}, onChange, skipped);
    return opened;
  };
  /** The state of the list that was yielded last. */
  let isCaughtUp = false;
  async function* generate(): AsyncGenerator<readonly ListedMessage<T>[], undefined> {
    const list = await open();
    if (isReturned) return;
    let outcome: PromiseSettledResult<unknown> | undefined;
    const ended = Promise.allSettled([list.follow(true)]).then(([result]) => {
      outcome = result;
      wake();
    });
    let yielded: unknown[] = [];
    try {
      for (;;) {
        if (!isChanged && !outcome) await new Promise<void>((resolve) => (wake = resolve));
        // Messages that arrive together are drawn together.
        await new Promise((resolve) => setTimeout(resolve));
        const end = outcome;
        // The last list of a user who was signed out is empty.
        const isDue = isChanged || remuda.hasLostUser;
        isChanged = false;
        isCaughtUp = list.isCaughtUp;
        const entries = list.entries();
        // The list also changes in ways that the application cannot see.
        const visible = [isCaughtUp, list.hasLater, list.unreadable, ...skipped, ...entries];
        const isSame = visible.length === yielded.length && visible.every((it, at) => it === yielded[at]);
        if (isDue && (!isSame || remuda.hasLostUser)) {
          yielded = visible;
          yield entries;
        }
        if (end?.status === "rejected") throw end.reason;
        if (end) return;
      }
    } finally {
      list.stop();
      await ended;
    }
  }
  const lists = generate() as ReturnType<typeof generate> & Pick<ListedMessages<T>, "unreadable" | "hasLater">;
  const finish = lists.return.bind(lists);
  Object.defineProperty(lists, "caughtUp", { get: (): boolean => isCaughtUp });
  Object.defineProperty(lists, "unreadable", { get: (): readonly OutboxEntry[] => opened?.unreadable ?? [] });
  Object.defineProperty(lists, "hasLater", { get: (): boolean => opened?.hasLater ?? options?.around !== undefined });
  return Object.assign(lists, {
    skipped,
    // A generator would take `return` only after its next list.
    return() {
      isReturned = true;
      opened?.stop();
      return finish(undefined);
    },
    loadEarlier: async (count?: number, given?: Abortable): Promise<number> => (await open()).loadEarlier(count, given),
    loadLater: async (count?: number, given?: Abortable): Promise<number> => (await open()).loadLater(count, given),
  });
}
