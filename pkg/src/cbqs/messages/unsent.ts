/** Joins the messages of a lane with the user's entries in the outbox. */
import { RemudaError } from "../../common/error.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { isOfOwner } from "../page/access.js";
import type { Remuda } from "../page/remuda.js";
import type { OutboxEntry } from "../types.js";
import { keyOf, type Message, type Parse, parseData } from "./message.js";
import type { OwnRow } from "./own-messages.js";

/** The users who have given a message the same reaction, in the order in which they did. */
export interface Reaction {
  reaction: string;
  users: readonly string[];
}

/** A message of a lane, or one that the user has appended and the lane does not show yet. */
export interface ListedMessage<T> extends Pick<Message<T>, "data" | "author" | "isOwner" | "createdAt"> {
  /** Unique in the list, and the same before and after the confirmation. */
  key: string;
  /** @internal The message id. */
  id: string;
  /** The date of the edit that `data` is from, or null for the original. */
  editedAt: Date | null;
  reactions: readonly Reaction[];
  /**
   * `confirmed` means durable at the provider, by its signature. That includes the user's own edits and reactions.
   * A `failed` message or change stays until its entry is dismissed.
   */
  state: "unsent" | "failed" | "confirmed";
  /** The verified message, once it was read from the lane. */
  message: Message<T> | null;
  /** The outbox entry that `state` is about. That has the `failure`, and the number that `Remuda.dismiss` takes. */
  outbox: OutboxEntry | null;
}

type Own<T> = ListedMessage<T> & { outbox: OutboxEntry };

const NO_REACTIONS = Object.freeze([]);

export function toListed<T>(message: Message<T>): ListedMessage<T> {
  const { data, author, isOwner, createdAt, record } = message;
  return {
    key: keyOf(record),
    id: record.messageId,
    data,
    author,
    isOwner,
    createdAt,
    editedAt: null,
    reactions: NO_REACTIONS,
    state: "confirmed",
    message,
    outbox: null,
  };
}

const stateOf = ({ state }: OutboxEntry): ListedMessage<unknown>["state"] =>
  state === "durable" ? "confirmed" : state === "failed" ? state : "unsent";

export class UnsentMessages<T> {
  /** By entry. The outbox drops the payload of a durable entry, which stays here until the list has read its place. */
  #own = new Map<bigint, Own<T>>();
  readonly #parsed = new WeakMap<OwnRow, Own<T> | null>();
  /** The messages of the last call of `after`, and the first of them with each id. */
  readonly #shown: ListedMessage<T>[] = [];
  readonly #byId = new Map<string, ListedMessage<T>>();
  /** The keys of the others. Few ids are used twice. */
  readonly #otherKeys = new Set<string>();
  /** The failed entries whose key the device has lost. They have no `data`, so they are no messages. */
  unreadable: readonly OutboxEntry[] = [];

  constructor(
    private readonly remuda: Remuda,
    private readonly lane: string,
    private readonly parse: Parse<T> | undefined,
  ) {}

  /** Takes the lane's rows of the outbox. Returns whether anything has changed. */
  take(rows: OwnRow[]): boolean {
    const before = this.#own;
    this.#own = new Map([...before].filter(([, { state }]) => state === "confirmed"));
    for (const row of rows) {
      const own = this.#own.get(row.outbox.entry) ?? this.#toOwn(row);
      if (own) this.#own.set(row.outbox.entry, own);
    }
    const hasChanged =
      before.size !== this.#own.size || [...before].some(([entry, own]) => own !== this.#own.get(entry));
    return this.#takeUnreadable(rows) || hasChanged;
  }

  /**
   * `messages` in their order, and then the user's other entries. An unchanged element stays the same object.
   * `passed` is the place of the newest record that the list has read, also if that is no message.
   */
  after(messages: readonly Message<T>[], passed: PlaceKey): ListedMessage<T>[] {
    for (const [entry, { outbox }] of this.#own) {
      const { record } = outbox;
      if (record?.durable && placeKey(record.brokerEpoch, record.sequence) <= passed) this.#own.delete(entry);
    }
    this.#show(messages);
    const own = [...this.#own.values()].sort((a, b) => Number(a.outbox.entry - b.outbox.entry));
    // An append that was tried again stands for its failed attempt.
    const latest = new Map(own.map((entry) => [entry.key, entry]));
    return this.#shown.concat([...latest.values()].filter((entry) => !this.#hasKeyOf(entry)));
  }

  /** A list mostly grows at its end, so only the messages after the unchanged ones are converted. */
  #show(messages: readonly Message<T>[]): void {
    const changed = this.#shown.findIndex(({ message }, at) => message !== messages[at]);
    const former = new Map<Message<T> | null, ListedMessage<T>>();
    for (const entry of changed < 0 ? [] : this.#shown.splice(changed)) {
      former.set(entry.message, entry);
      if (this.#byId.get(entry.id) === entry) this.#byId.delete(entry.id);
      else this.#otherKeys.delete(entry.key);
    }
    for (const message of messages.slice(this.#shown.length)) {
      let entry = former.get(message) ?? toListed(message);
      // Two members have sent the same bytes under one id.
      if (this.#hasKeyOf(entry)) entry = { ...entry, key: `${entry.key} ${message.record.item}` };
      if (this.#byId.has(entry.id)) this.#otherKeys.add(entry.key);
      else this.#byId.set(entry.id, entry);
      this.#shown.push(entry);
    }
  }

  #hasKeyOf({ id, key }: ListedMessage<T>): boolean {
    const first = this.#byId.get(id);
    return first !== undefined && (first.key === key || this.#otherKeys.has(key));
  }

  /** Null for a row that is no message. Each row is parsed once. */
  #toOwn(row: OwnRow): Own<T> | null {
    const { content, fingerprint, createdAtMs = 0 } = row;
    if (content && !this.#parsed.has(row)) {
      const { hold: _, ...outbox } = row.outbox;
      const { session } = this.remuda;
      const parsed = parseData(content, this.parse);
      const isOwner = Boolean(session.authors) && isOfOwner(session.grant);
      const own = "data" in parsed && {
        key: keyOf({ messageId: outbox.messageId, fingerprint }),
        id: outbox.messageId,
        data: parsed.data,
        author: session.authors && !isOwner ? session.user : null,
        isOwner,
        createdAt: new Date(createdAtMs),
        editedAt: null,
        reactions: NO_REACTIONS,
        state: stateOf(outbox),
        message: null,
        outbox,
      };
      this.#parsed.set(row, own || null);
    }
    return this.#parsed.get(row) ?? null;
  }

  #takeUnreadable(rows: OwnRow[]): boolean {
    const before = new Set(this.unreadable.map(({ entry }) => entry));
    const all = rows.flatMap(({ content, outbox: { hold: _, ...entry } }) => (entry.failure && !content ? entry : []));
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
}
