/** Joins the messages of a lane with the user's entries in the outbox. */
import { RemudaError } from "../common/error.js";
import { decodeRecord, type Message, type Parse } from "./message.js";
import type { Remuda } from "./remuda.js";
import { fingerprint } from "./repeats.js";
import type { AppendEvent, OutboxEntry } from "./types.js";

/** A message of a lane, or one that the user has appended and the lane does not show yet. */
export interface ListedMessage<T> extends Pick<Message<T>, "data" | "author" | "createdAt"> {
  /** Unique in the list, and the same before and after the confirmation. */
  key: string;
  /** `confirmed` means durable at the provider, by its signature. A `failed` message stays until its entry is dismissed. */
  state: "unsent" | "failed" | "confirmed";
  /** The verified message, once it was read from the lane. */
  message: Message<T> | null;
  /** Until then, its entry in the outbox. That has the `failure`, and the number that `Remuda.dismiss` takes. */
  outbox: OutboxEntry | null;
}

type Own<T> = ListedMessage<T> & { outbox: OutboxEntry };
type Place = { brokerEpoch?: bigint | null; sequence: bigint };

const stateOf = ({ state }: OutboxEntry): ListedMessage<unknown>["state"] =>
  state === "durable" ? "confirmed" : state === "failed" ? state : "unsent";

function isBefore(one: Place, other: Place): boolean {
  const [epoch, otherEpoch] = [one.brokerEpoch ?? 0n, other.brokerEpoch ?? 0n];
  return epoch < otherEpoch || (epoch === otherEpoch && one.sequence < other.sequence);
}

export class UnsentMessages<T> {
  /** By message id. The outbox drops the payload of a durable entry, which stays here until the lane shows it. */
  readonly #own = new Map<string, Own<T>>();
  readonly #erased = new Set<string>();
  readonly #listed = new WeakMap<Message<T>, ListedMessage<T>>();
  /** The failed entries whose key the device has lost. They have no `data`, so they are no messages. */
  unreadable: readonly OutboxEntry[] = [];

  constructor(
    private readonly remuda: Remuda,
    private readonly lane: string,
    private readonly parse: Parse<T> | undefined,
  ) {}

  /** Calls `changed` after the first read of the outbox, and after each change. Resolves once `signal` is aborted. */
  async follow(signal: AbortSignal, changed: () => void): Promise<void> {
    const { remuda } = this;
    let [isStale, wake, counts] = [true, (): void => undefined, ""];
    const look = (): void => {
      isStale = true;
      wake();
    };
    const onAppend = ({ detail }: CustomEvent<AppendEvent>): void => {
      // In a burst, the outbox can forget a durable entry before the next read.
      const known = this.#own.get(detail.messageId)?.outbox;
      if (known?.entry === detail.entry && this.#note({ ...known, ...detail })) changed();
      look();
    };
    // Dismissing a failed entry changes only the status, perhaps before the database has deleted it.
    const onStatus = (): void => {
      const before = counts;
      counts = `${Object.values(remuda.status.outbox)}`;
      if (counts !== before || [...this.#own.values()].some(({ state }) => state === "failed")) look();
    };
    remuda.addEventListener("append", onAppend, { signal });
    remuda.addEventListener("status", onStatus, { signal });
    for (const type of ["key", "outbox"]) remuda.addEventListener(type, look, { signal });
    signal.addEventListener("abort", look);
    const lane = await remuda.lane(this.lane);
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      isStale = false;
      if ((await this.#read(lane)) || isFirst) changed();
      if (!isStale) await new Promise<void>((resolve) => (wake = resolve));
    }
  }

  /** `messages` in their order, and then the user's other entries. An unchanged element stays the same object. */
  after(messages: readonly Message<T>[]): ListedMessage<T>[] {
    if (this.remuda.hasLostUser) return [];
    const last = messages.at(-1)?.record;
    for (const [id, { outbox }] of this.#own)
      if (last && outbox.record?.durable && !isBefore(last, outbox.record)) this.#own.delete(id);
    const keys = new Set<string>();
    const listed = messages.map((message) => {
      const { data, author, createdAt, record } = message;
      // Any member can use an id, so an id alone confirms nothing.
      let shown: ListedMessage<T> = this.#listed.get(message) ?? {
        key: fingerprint(record),
        data,
        author,
        createdAt,
        state: "confirmed",
        message,
        outbox: null,
      };
      if (keys.has(shown.key)) shown = { ...shown, key: `${shown.key} ${record.item}` };
      keys.add(shown.key);
      this.#listed.set(message, shown);
      return shown;
    });
    return listed.concat(
      [...this.#own.values()].filter(({ key, outbox }) => !keys.has(key) && !this.#erased.has(outbox.messageId)),
    );
  }

  /** Leaves out the user's message with this id, because the lane will never show it. */
  forget(messageId: string): void {
    this.#erased.add(messageId);
  }

  /** Returns whether anything has changed. */
  async #read(lane: string): Promise<boolean> {
    const entries = new Map<string, OutboxEntry>();
    for await (const entry of this.remuda.outbox()) if (entry.lane === lane) entries.set(entry.messageId, entry);
    const missing = [...this.#own].filter(([id, { state }]) => state !== "confirmed" && !entries.has(id));
    const removals = missing.map(([id]) => this.#own.delete(id));
    const notes = [...entries.values()].map((entry) => this.#note(entry));
    return [...removals, ...notes, this.#noteUnreadable(entries)].includes(true);
  }

  #noteUnreadable(entries: Map<string, OutboxEntry>): boolean {
    const before = new Set(this.unreadable.map(({ entry }) => entry));
    const all = [...entries.values()].filter((it) => it.failure && it.sealed && !this.#own.has(it.messageId));
    const added = all.filter(({ entry }) => !before.has(entry));
    if (added.length === 0 && all.length === before.size) return false;
    this.unreadable = all;
    if (added.length > 0) {
      const meaning = `A message in lane ${this.lane} was not sent, because this device has lost its key.`;
      const error = new RemudaError({ code: "encryption/no-key", remedy: "surface", meaning });
      console.warn(`remuda: ${error.message}`);
      this.remuda.report(error);
    }
    return true;
  }

  #note(entry: OutboxEntry): boolean {
    const [{ session }, id, state] = [this.remuda, entry.messageId, stateOf(entry)];
    const known = this.#own.get(id);
    if (entry.failure?.code === "outbox/withdrawn") return this.#own.delete(id);
    if (known?.state === "confirmed" || (known?.outbox.state === entry.state && known.outbox.entry === entry.entry))
      return false;
    const decoded = known ?? decodeRecord(entry, this.parse, session);
    if ("reason" in decoded) return false;
    const [{ data, createdAt }, author] = [decoded, session.authors ? session.user : null];
    this.#own.set(id, {
      key: known?.key ?? fingerprint(entry),
      data,
      author,
      createdAt,
      state,
      message: null,
      outbox: entry,
    });
    return true;
  }
}
