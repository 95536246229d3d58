/** Which changes count. Loops, copies and exports ask this. A list applies them in `crate/remuda/src/lists/change.rs`. */
import type { Change } from "../change.js";
import type { Signer } from "../listed-message.js";
import type { Parse } from "../message.js";

/** Whether a member or the owner is known to have signed it. */
export function hasSigner({ author, isOwner }: Signer): boolean {
  return author !== null || isOwner;
}

/** Only its author edits a message, and only a member reacts. */
export function isAllowed(change: Signer & { data: Change }): boolean {
  const { data, author } = change;
  return "edit" in data ? hasSigner(change) && author === data.message.author : author !== null;
}

/** Null for a value that `parse` refuses. Readers skip such an edit, as they would such a message. */
export function tryParse<T>(value: unknown, parse: Parse<T> | undefined): { data: T } | null {
  try {
    return { data: parse ? parse(value) : (value as T) };
  } catch {
    return null;
  }
}
