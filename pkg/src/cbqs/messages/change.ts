/** An edit or a reaction, as a companion lane stores it (`spec/CONVERSATIONS.md`). */

/** The message that a change belongs to. Any member can use an id, so the author is part of the name. */
export interface Target {
  id: string;
  /** Null for the owner. */
  author: string | null;
  /** Only the writer's hint. A message that is not sent yet has none. */
  position?: string;
}

export type Change<T = unknown> = { message: Target } & ({ edit: T } | { reaction: string; isOn: boolean });

/** In UTF-16 code units. The longest emoji has 15. */
export const MAX_REACTION_LENGTH = 64;

export function isReaction(value: unknown): value is string {
  return typeof value === "string" && value.length > 0 && value.length <= MAX_REACTION_LENGTH;
}

/** Checks the JSON value of a record in a companion lane. It throws to refuse the value. */
export function parseChange(value: unknown): Change {
  const { message, edit, reaction, isOn } = Object(value);
  const { id, author, position } = Object(message);
  if (typeof id === "string" && (author === null || typeof author === "string")) {
    const target = { id, author, ...(typeof position === "string" && { position }) };
    if (edit !== undefined) return { message: target, edit };
    if (isReaction(reaction) && typeof isOn === "boolean") return { message: target, reaction, isOn };
  }
  throw new TypeError("The record is neither an edit nor a reaction.");
}
