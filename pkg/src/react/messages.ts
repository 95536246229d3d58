import { useCallback, useEffect, useMemo, useRef, useSyncExternalStore } from "react";
import type { Message, Parse, Skipped } from "../cbqs/message.js";
import { encodeData } from "../cbqs/message.js";
import { MessageList as Entries } from "../cbqs/message-list.js";
import { listPlan, type Messages, type MessagesOptions } from "../cbqs/messages.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import type { ListedMessage } from "../cbqs/unsent.js";
import { RemudaError } from "../common/error.js";
import { drawSoon } from "./draw.js";
import { DEFAULT_LIMIT, type Items, type ItemsOptions, MAX_COUNT } from "./items.js";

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

type State<T> = Omit<MessageList<T>, "append">;

const NOTHING: State<never> = {
  messages: [],
  list: [],
  skipped: [],
  unreadable: [],
  error: null,
  caughtUp: false,
  hasEarlier: true,
  loadEarlier: async () => {},
};

/**
 * Lists the JSON messages of a lane while the component is mounted. Pass null while the client is not open yet.
 * It has the entries of `messages(lane).list()`, up to `limit`. `from` defaults to `"start"`. Each record is parsed once.
 */
export function useMessages<T = unknown>(
  remuda: Remuda | null,
  lane: string,
  options: Omit<ItemsOptions, "lanes"> & { parse?: Parse<T>; unsent?: boolean } = {},
): MessageList<T> {
  const { parse, unsent = false, limit = DEFAULT_LIMIT, ...rest } = options;
  // An inline `parse` is a new function in each render.
  const latest = useRef(parse);
  latest.current = parse;
  // Options that are written anew in each render are the same options.
  const name = JSON.stringify([rest.verification, rest.from, rest.prove, rest.onGap, `${rest.after}`]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `name` stands for `rest`, and a new limit keeps the list.
  const view = useMemo(() => {
    const parseLatest = (value: unknown): T => (latest.current ? latest.current(value) : (value as T));
    // The view shows what is skipped, so the client reports none of it.
    return new View(remuda, lane, { ...rest, parse: parseLatest, onSkip: () => undefined }, unsent, limit);
  }, [remuda, lane, name, unsent]);
  useEffect(() => view.setLimit(limit), [view, limit]);
  const state = useSyncExternalStore(view.subscribe, view.read, () => NOTHING);
  const append = useCallback<MessageList<T>["append"]>(
    async (data, { signal, ...record } = {}) => {
      if (!remuda) throw RemudaError.client("client/closed", "it is not open yet");
      const payload = encodeData(data, latest.current);
      return remuda.append({ ...record, lane, payload }, signal && { signal });
    },
    [remuda, lane],
  );
  return { ...state, append };
}

/** A list as a store of React. */
class View<T> {
  #state: State<T> = NOTHING;
  /** How many messages `loadEarlier` has added beyond the limit. */
  #extra = 0;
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
    this.#state = { ...NOTHING, loadEarlier: (count = 50) => this.#loadEarlier(count, true) };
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
    const open = (entries: Entries<T>): void => {
      this.#open = { entries, signal, changed };
      signal.addEventListener("abort", () => entries.stop());
    };
    try {
      const entries = new Entries(remuda, listPlan(remuda, this.lane, this.options), () => drawSoon(remuda, show));
      open(entries);
      const unwatch = remuda.statuses.watch(null, () => remuda.hasLostUser && this.#show());
      signal.addEventListener("abort", unwatch);
      await entries.follow(this.withUnsent, open);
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
    const { skipped, unreadable, isCaughtUp: caughtUp, hasEarlier } = entries;
    const shown = { list, messages: [...entries.shown], skipped: [...skipped], unreadable, caughtUp, hasEarlier };
    this.#state = { ...this.#state, ...shown, ...change };
    changed();
  }

  async #loadEarlier(count: number, isBeyondLimit: boolean): Promise<void> {
    if (!this.#open || this.#open.signal.aborted) return;
    const { entries, signal } = this.#open;
    try {
      await entries.loadEarlier(count, { signal });
      if (signal.aborted) return;
      if (isBeyondLimit) this.#extra = Math.max(this.#extra, entries.messages.length - this.limit);
      const { error } = this.#state;
      this.#show({ error: error?.remedy === "retry" ? null : error });
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const isComplete = !isBeyondLimit && error.code === "client/no-range-reads";
      if (isComplete) entries.hasEarlier = false;
      if (!signal.aborted) this.#show(isComplete ? {} : { error });
    }
  }
}
