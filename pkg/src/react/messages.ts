import { useCallback, useEffect, useMemo, useReducer, useRef } from "react";
import type { Message, Parse, Skipped } from "../cbqs/message.js";
import { decodeItem, encodeData } from "../cbqs/message.js";
import type { Messages } from "../cbqs/messages.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Item, OutboxEntry } from "../cbqs/types.js";
import { type ListedMessage, UnsentMessages } from "../cbqs/unsent.js";
import { RemudaError } from "../common/error.js";
import { type Items, type ItemsOptions, useItems } from "./items.js";

const NONE: readonly OutboxEntry[] = [];

/** The newest messages of a lane, and the state of their subscription. */
export interface MessageList<T> extends Omit<Items, "items"> {
  /** Oldest first. `record.item` is a stable key. */
  messages: readonly Message<T>[];
  /** `messages`, and with the option `unsent` the user's unconfirmed ones after them. */
  list: readonly ListedMessage<T>[];
  /** The gaps among the messages, and the records that are no messages. */
  skipped: readonly Skipped[];
  /** With `unsent`, the user's messages that have failed because the device has lost their key. */
  unreadable: readonly OutboxEntry[];
  /** Stores a message in the outbox. Throws `client/closed` while the client is null. */
  append: Messages<T>["append"];
}

/**
 * Lists the JSON messages of a lane while the component is mounted. Pass null while the client is not open yet.
 * `from` defaults to `"start"`. `limit` and `loadEarlier` count skipped records too. Each record is parsed once.
 */
export function useMessages<T = unknown>(
  remuda: Remuda | null,
  lane: string,
  {
    parse,
    from = "start",
    unsent = false,
    ...options
  }: Omit<ItemsOptions, "lanes"> & { parse?: Parse<T>; unsent?: boolean } = {},
): MessageList<T> {
  const { items, ...state } = useItems(remuda, { ...options, from, lanes: [lane] });
  // An inline `parse` is a new function in each render.
  const latest = useRef(parse);
  latest.current = parse;
  const decoded = useMemo(() => new WeakMap<Item, Message<T> | Skipped | null>(), []);
  const lists = useMemo(() => {
    const messages: Message<T>[] = [];
    const skipped: Skipped[] = [];
    for (const item of items) {
      const entry = decoded.get(item) ?? (remuda && decodeItem(item, latest.current, remuda.session));
      decoded.set(item, entry);
      if (entry && "reason" in entry) skipped.push(entry);
      else if (entry) messages.push(entry);
    }
    return { messages, skipped };
  }, [items, decoded, remuda]);
  const [version, changed] = useReducer((count: number) => count + 1, 0);
  // biome-ignore lint/correctness/useExhaustiveDependencies: switching `unsent` off forgets the entries.
  const own = useMemo(
    () =>
      remuda && new UnsentMessages(remuda, lane, (value) => (latest.current ? latest.current(value) : (value as T))),
    [remuda, lane, unsent],
  );
  useEffect(() => {
    const end = new AbortController();
    if (unsent) own?.follow(end.signal, changed).catch((thrown: unknown) => remuda?.ended || remuda?.report(thrown));
    return () => end.abort();
  }, [own, unsent, remuda]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `version` stands for the contents of `own`.
  const list = useMemo(() => {
    for (const { item } of lists.skipped) if (item.kind === "erased") own?.forget(item.messageId);
    return own?.after(lists.messages) ?? [];
  }, [own, lists, version]);
  const append = useCallback<MessageList<T>["append"]>(
    async (data, { signal, ...record } = {}) => {
      if (!remuda) throw RemudaError.client("client/closed", "it is not open yet");
      const payload = encodeData(data, latest.current);
      return remuda.append({ ...record, lane, payload }, signal && { signal });
    },
    [remuda, lane],
  );
  return { ...state, ...lists, list, unreadable: own?.unreadable ?? NONE, append };
}
