/** Finds the second copy of a message. A provider without retries (`spec/RETRIES.md`) can store an append twice. */
import type { Item } from "./types.js";

/** How many messages are remembered. */
const REMEMBERED = 20_000;

/** A message's id, and the FNV-1a hash of its payload. A member who can match that hash could also send the same bytes. */
export function fingerprint({ messageId, payload }: { messageId: string; payload: Uint8Array | null }): string {
  let hash = 0x811c9dc5;
  for (const byte of payload ?? []) hash = Math.imul(hash ^ byte, 0x01000193);
  return `${messageId} ${hash}`;
}

export class Repeats {
  /** The item that stands for each message, oldest first. */
  readonly #items = new Map<string, bigint>();
  /** The ids of erased records. Their payload is unknown, so the id must stand for it. */
  readonly #erased = new Set<string>();

  /** Takes each item. Whether it has the id of an erased one, which may have hidden it as a repeat. */
  followsErased(item: Item): boolean {
    if (item.kind === "erased") this.#erased.add(item.messageId);
    return "record" in item && this.#erased.has(item.messageId);
  }

  /** Whether another item has the same author, id and payload. An id alone proves nothing, because any member can use it. */
  isRepeat(item: Item): boolean {
    if (!("record" in item) || item.record !== "application" || !item.payload) return false;
    const message = `${fingerprint(item)} ${item.author ?? ""}`;
    const first = this.#items.get(message);
    if (first !== undefined) return first !== item.item;
    this.#items.set(message, item.item);
    if (this.#items.size > REMEMBERED) this.#items.delete(this.#items.keys().next().value as string);
    return false;
  }
}
