import type { AuthorFields } from "../cbqs/author-types.js";
import { concatenate } from "../common/concatenate.js";

/**
 * What is in the payloads of a document's lanes: a kind, numbers of 32 bits, and bytes.
 *
 * | lane | kind | numbers | bytes |
 * |---|---|---|---|
 * | document | `UPDATE` | | a Yjs update |
 * | document | `PART` | the update's random number, index, count | a part of an update that is too large for one record |
 * | awareness | `AWARENESS` | | an update of `y-protocols`; a further byte 1 asks the others for theirs |
 * | awareness | `REQUEST` | document, client, attempt | what the client has, as a Yjs snapshot: somebody sends it what it lacks |
 * | awareness | `ANSWERED` | document, client | |
 */
export const UPDATE = 0;
export const PART = 1;
export const AWARENESS = 2;
export const REQUEST = 3;
export const ANSWERED = 4;

/** How many numbers each kind has. */
const NUMBERS = [0, 3, 0, 3, 2];

/** What is surely taken in one record: a provider may take no more than this on a fast stream with large batches. */
export const PART_BYTES = 60_000;

export interface Message {
  kind: number;
  numbers: number[];
  bytes: Uint8Array;
}

export function encode(kind: number, numbers: readonly number[] = [], bytes: Uint8Array = new Uint8Array()): Uint8Array {
  const message = new Uint8Array(1 + 4 * numbers.length + bytes.length);
  const view = new DataView(message.buffer);
  message[0] = kind;
  numbers.forEach((number, index) => view.setUint32(1 + 4 * index, number));
  message.set(bytes, 1 + 4 * numbers.length);
  return message;
}

/** Null for what this version does not know. */
export function decode(message: Uint8Array): Message | null {
  const kind = message[0] ?? NUMBERS.length;
  const count = NUMBERS[kind];
  if (count === undefined || message.length < 1 + 4 * count) return null;
  const view = new DataView(message.buffer, message.byteOffset);
  const numbers = Array.from({ length: count }, (_, index) => view.getUint32(1 + 4 * index));
  return { kind, numbers, bytes: message.subarray(1 + 4 * count) };
}

/** An update as records of a document's lane. Its parts share the number `id`, which is random by default. */
export function split(update: Uint8Array, partBytes = PART_BYTES, id = crypto.getRandomValues(new Uint32Array(1))[0] ?? 0): Uint8Array[] {
  const count = Math.ceil(update.length / partBytes);
  if (count <= 1) return [encode(UPDATE, [], update)];
  return Array.from({ length: count }, (_, index) =>
    encode(PART, [id, index, count], update.subarray(index * partBytes, (index + 1) * partBytes)),
  );
}

/** Readers forget an unfinished update this long after its last part. Its writer starts again after half that time. */
export const ABANDONED_MS = 600_000;

/** A record's payload, and when its batch was committed. Its author is known only until it is stored. */
export type Entry = [payload: Uint8Array, atMs: number, signed?: AuthorFields & { messageId?: string }];

/** Puts updates together again from the records of a document's lane. Parts may come twice and in any order. */
export class Joiner {
  /** Those that are not whole yet, by their number and count. */
  readonly #open = new Map<string, Map<number, Entry>>();

  /** @internal The user who signed every record of the update that `take` returned last. */
  author: string | null = null;

  /** The update that this record ends; null for none. */
  take(payload: Uint8Array, atMs = 0, signed: AuthorFields = {}): Uint8Array | null {
    const message = decode(payload);
    this.author = signed.author ?? null;
    if (message?.kind === UPDATE) return message.bytes;
    if (message?.kind !== PART) return null;
    const [id = 0, index = 0, count = 0] = message.numbers;
    if (index >= count) return null;
    const key = `${id}/${count}`;
    const parts = this.#open.get(key) ?? new Map<number, Entry>();
    this.#open.set(key, parts.set(index, [payload, atMs, signed]));
    if (parts.size < count) return null;
    this.#open.delete(key);
    if ([...parts.values()].some(([, , other]) => other?.author !== this.author)) this.author = null;
    return concatenate([...parts].sort(([a], [b]) => a - b).map(([, [part]]) => decode(part)!.bytes));
  }

  /** @internal The parts of the unfinished updates. */
  unfinished(): Entry[] {
    return [...this.#open.values()].flatMap((parts) => [...parts.values()]);
  }

  /** @internal Forgets the updates whose writer has given up. */
  expire(nowMs: number): void {
    for (const [key, parts] of this.#open) {
      if ([...parts.values()].every(([, atMs]) => atMs < nowMs - ABANDONED_MS)) this.#open.delete(key);
    }
  }
}
