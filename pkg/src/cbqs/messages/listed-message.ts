/** The entries of a list. */
import type { OwnRow, Reaction } from "../list-types.js";
import type { OutboxEntry } from "../types.js";
import { keyOf, type Message } from "./message.js";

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

export type Signer = Pick<Message<unknown>, "author" | "isOwner">;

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

/** The entry for a row of the outbox that has content. */
export function toUnsent<T>(
  { outbox, content, fingerprint, createdAtMs = 0 }: OwnRow,
  data: T,
  user: Signer,
): ListedMessage<T> {
  const { messageId, state } = outbox;
  return {
    key: keyOf({ messageId, fingerprint }),
    id: messageId,
    data,
    ...user,
    createdAt: new Date(createdAtMs),
    editedAt: null,
    reactions: NO_REACTIONS,
    state: state === "durable" ? "confirmed" : state === "failed" ? state : "unsent",
    message: null,
    outbox: state === "durable" ? outbox : ({ ...outbox, payload: content } as OutboxEntry),
  };
}
