import { useCallback, useEffect, useMemo, useRef, useSyncExternalStore } from "react";
import type { MessageActions } from "../cbqs/messages/conversation/actions.js";
import type { ListedMessage } from "../cbqs/messages/listed-message.js";
import type { Message, Parse, Skipped } from "../cbqs/messages/message.js";
import { encodeData } from "../cbqs/messages/message.js";
import type { MessageList as Entries } from "../cbqs/messages/message-list.js";
import type { Messages, MessagesOptions } from "../cbqs/messages/messages.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { drawSoon } from "./draw.js";
import { DEFAULT_LIMIT, type Items, type ItemsOptions, MAX_COUNT } from "./items.js";

/** The newest messages of a lane, and the state of their subscription. */
export interface MessageList<T> extends Omit<Items, "items">, MessageActions<T> {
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
  /** True until a list with `around` has reached the latest messages. */
  hasLater: boolean;
  /** Adds later messages to a list with `around`, 50 by default. A failure becomes `error`. */
  loadLater(count?: number): Promise<void>;
}

type State<T> = Omit<MessageList<T>, "append" | keyof MessageActions<T>>;

const NOTHING: State<never> = {
  messages: [],
  list: [],
  skipped: [],
  unreadable: [],
  error: null,
  caughtUp: false,
  hasEarlier: true,
  hasLater: false,
  loadEarlier: async () => {},
  loadLater: async () => {},
};

export async function notOpen(): Promise<never> {
  throw RemudaError.client("client/closed", "it is not open yet");
}

const NOT_OPEN: Record<keyof MessageActions<never>, typeof notOpen> = {
  edit: notOpen,
  react: notOpen,
  erase: notOpen,
  get: notOpen,
};

/**
 * Lists the JSON messages of a lane while the component is mounted. Pass null while the client is not open yet.
 * It has the entries of `messages(lane).list()`, up to `limit`. `from` defaults to `"start"`. Each record is parsed once.
 */
export function useMessages<T = unknown>(
  remuda: Remuda | null,
  lane: string,
  options: Omit<ItemsOptions, "lanes"> & { parse?: Parse<T>; unsent?: boolean; around?: string | undefined } = {},
): MessageList<T> {
  const { parse, unsent = false, limit = DEFAULT_LIMIT, ...rest } = options;
  const parseLatest = useLatestParse(parse);
  // Options that are written anew in each render are the same options.
  const name = JSON.stringify([rest.verification, rest.from, rest.prove, rest.onGap, `${rest.after}`, rest.around]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `name` stands for `rest`, and a new limit keeps the list.
  const view = useMemo(() => {
    // The view shows what is skipped, so the client reports none of it.
    return new View(remuda, lane, { ...rest, parse: parseLatest, onSkip: () => undefined }, unsent, limit);
  }, [remuda, lane, name, unsent]);
  useEffect(() => view.setLimit(limit), [view, limit]);
  const state = useSyncExternalStore(view.subscribe, view.read, () => NOTHING);
  const append = useCallback<MessageList<T>["append"]>(
    async (data, { signal, ...record } = {}) => {
      if (!remuda) return notOpen();
      const payload = encodeData(data, parseLatest);
      return remuda.append({ ...record, lane, payload }, signal && { signal });
    },
    [remuda, lane, parseLatest],
  );
  const actions = useMemo(
    () => (remuda ? remuda.lists.messageActions({ remuda, lane, parse: parseLatest }) : NOT_OPEN),
    [remuda, lane, parseLatest],
  );
  return { ...state, ...actions, append };
}

/** An inline `parse` is a new function in each render. The result stays the same, and calls the latest. */
export function useLatestParse<T>(parse: Parse<T> | undefined): Parse<T> {
  const latest = useRef(parse);
  latest.current = parse;
  return useCallback((value) => (latest.current ? latest.current(value) : (value as T)), []);
}

/** A list as a store of React. */
class View<T> {
  #state: State<T> = NOTHING;
  /** How many messages `loadEarlier` has added beyond the limit. */
  #extra = 0;
  /** Such a provider has no earlier messages to give. */
  #lacksRangeReads = false;
  #open: { entries: Entries<T>; signal: AbortSignal; changed(): void } | null = null;

  constructor(
    private readonly remuda: Remuda | null,
    private readonly lane: string,
    private readonly options: MessagesOptions<T>,
    private readonly withUnsent: boolean,
    private limit: number,
  ) {}

  readonly read = (): State<T> => this.#state;

  readonly subscribe = (changed: () => void): (() => void) => {
    const end = new AbortController();
    const loadEarlier = (count = 50): Promise<void> => this.#loadEarlier(count, true);
    this.#state = { ...NOTHING, loadEarlier, loadLater: (count) => this.#loadLater(count) };
    this.#extra = 0;
    if (this.remuda) void this.#follow(this.remuda, end.signal, changed);
    return () => end.abort();
  };

  setLimit(limit: number): void {
    const growth = limit - this.limit;
    this.limit = limit;
    if (growth > 0) void this.#loadEarlier(Math.min(growth, MAX_COUNT), false);
    else if (growth < 0) this.#show();
  }

  async #follow(remuda: Remuda, signal: AbortSignal, changed: () => void): Promise<void> {
    const show = (): void => {
      if (!signal.aborted) this.#show();
    };
    try {
      const calls = await remuda.lists.loadCalls();
      if (signal.aborted) return;
      const plan = calls.planList(remuda, this.lane, this.options);
      const entries = new calls.MessageList(remuda, plan, this.options, () => drawSoon(remuda, show));
      entries.trim(this.limit);
      this.#open = { entries, signal, changed };
      signal.addEventListener("abort", () => entries.stop());
      const unwatch = remuda.statuses.watch(null, () => remuda.hasLostUser && this.#show());
      signal.addEventListener("abort", unwatch);
      await entries.follow(this.withUnsent);
    } catch (thrown) {
      if (signal.aborted) return;
      this.#state = { ...this.#state, error: RemudaError.from(thrown) };
      drawSoon(remuda, show);
      drawSoon(remuda, changed);
    }
  }

  #show(change: Partial<State<T>> = {}): void {
    if (!this.#open || this.#open.signal.aborted) return;
    const { entries, changed } = this.#open;
    entries.trim(this.limit + this.#extra);
    const list = entries.entries();
    const { skipped, unreadable, isCaughtUp: caughtUp, hasLater } = entries;
    const hasEarlier = entries.hasEarlier && !this.#lacksRangeReads;
    const messages = list.flatMap(({ message }) => message ?? []);
    const shown = { list, messages, skipped: [...skipped], unreadable, caughtUp, hasEarlier, hasLater };
    this.#state = { ...this.#state, ...shown, ...change };
    changed();
  }

  async #loadLater(count: number | undefined): Promise<void> {
    if (!this.#open || this.#open.signal.aborted) return;
    const { entries, signal } = this.#open;
    try {
      await entries.loadLater(count, { signal });
      const { error } = this.#state;
      if (!signal.aborted) this.#show({ error: error?.remedy === "retry" ? null : error });
    } catch (thrown) {
      if (!signal.aborted) this.#show({ error: RemudaError.from(thrown) });
    }
  }

  async #loadEarlier(count: number, isBeyondLimit: boolean): Promise<void> {
    if (!this.#open || this.#open.signal.aborted) return;
    const { entries, signal } = this.#open;
    try {
      await entries.loadEarlier(count, { signal });
      if (signal.aborted) return;
      if (isBeyondLimit) this.#extra = Math.max(this.#extra, entries.count - this.limit);
      const { error } = this.#state;
      this.#show({ error: error?.remedy === "retry" ? null : error });
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const isComplete = !isBeyondLimit && error.code === "client/no-range-reads";
      this.#lacksRangeReads ||= isComplete;
      if (!signal.aborted) this.#show(isComplete ? {} : { error });
    }
  }
}
