/** A message is a record whose payload is JSON in UTF-8. */
import { RemudaError } from "../common/error.js";
import { placeKey } from "../common/place.js";
import { type Lineage, positionOf } from "./position.js";
import type { Item, RecordFields, RecordItem, StandardRecordItem } from "./types.js";

/** A decoded record. */
export interface Message<T, Source = RecordItem | StandardRecordItem> {
  data: T;
  /** The user who signed it. It is null on a stream without `authors`. On other streams `record.authorship` says why it is null. */
  author: string | null;
  /** By the writer's clock, which the access endpoint corrects. If there is an `author`, it is the date that the author has signed. */
  createdAt: Date;
  /**
   * Its place in the lane, the same on every device and after a recovery. A later message has a greater string.
   * Store it as the mark that `fetchUnread` takes. It is empty if `decode` was given a record without a sequence.
   */
  position: string;
  /** Has `messageId`, and the `item` number that `after` takes. */
  record: Source;
}

/** An item that may stand for messages which the reader does not get. */
export interface Skipped {
  /**
   * - `gap`: records expired before this client read them.
   * - `sealed`: the record cannot be decrypted.
   * - `author`: the record is unsigned or forged, is a copy of another, or its author had no right to write it.
   * - `invalid`: the payload is not JSON, or `parse` threw.
   * - `erased`: the owner has erased the record. If `item` is the owner's order, it lists earlier records that you may still show.
   */
  reason: "gap" | "sealed" | "author" | "invalid" | "erased";
  item: Item;
  /** With `invalid`, the error that was thrown. */
  error?: unknown;
}

/** Checks a JSON value and gives it its type. It throws to refuse the value. */
export type Parse<T> = (value: unknown) => T;

/** The part of an item or of a delivery's record that decoding needs. */
export type Decodable = Pick<RecordFields, "payload" | "createdAtMs" | "author" | "authorship"> & {
  /** @internal */
  isRefused?: true;
  messageId?: string;
  brokerEpoch?: bigint | null;
  sequence?: bigint | null;
};

/** The verdicts of `Authorship::is_refused`. A test of the verifier compares the two. */
export const REFUSED_AUTHORSHIPS: unknown[] = ["forged", "repeated", "removed"];
/** The end of an id of `datedId`. */
const DATED_ID = /72656d7564610200(.{12})$/;
const decoder = new TextDecoder("utf-8", { fatal: true });

export function decodeRecord<T, Source extends Decodable>(
  record: Source,
  parse: Parse<T> | undefined,
  lineage: Lineage,
): Message<T, Source> | Omit<Skipped, "item"> {
  if (!record.payload) return { reason: "sealed" };
  if (record.isRefused || REFUSED_AUTHORSHIPS.includes(record.authorship)) return { reason: "author" };
  try {
    const value = JSON.parse(decoder.decode(record.payload));
    const data = parse ? parse(value) : value;
    const { author = null, createdAtMs, messageId, brokerEpoch, sequence } = record;
    const place = typeof sequence === "bigint" && placeKey(brokerEpoch ?? null, sequence);
    const position = place && messageId ? positionOf(lineage, place, messageId) : "";
    // The header has the provider's time, and the id has the writer's.
    const [, date] = (!author && DATED_ID.exec(messageId ?? "")) || [];
    return { data, author, createdAt: new Date(Number(date ? `0x${date}` : createdAtMs)), position, record };
  } catch (error) {
    return { reason: "invalid", error };
  }
}

/** Null for an item that hides no message, such as a lane event. */
export function decodeItem<T>(item: Item, parse: Parse<T> | undefined, lineage: Lineage): Message<T> | Skipped | null {
  if (item.kind === "gap" || item.kind === "snapshot") return { reason: "gap", item };
  if (item.kind === "erased") return { reason: "erased", item };
  if (!("record" in item) || item.record !== "application") return null;
  const decoded = decodeRecord(item, parse, lineage);
  return "reason" in decoded ? { ...decoded, item } : decoded;
}

/** Refuses data that readers with the same `parse` would skip. */
export function encodeData<T>(data: T, parse: Parse<T> | undefined): string {
  try {
    const text: string | undefined = JSON.stringify(data);
    if (text === undefined) throw new TypeError(`JSON has no ${typeof data}`);
    parse?.(JSON.parse(text));
    return text;
  } catch (thrown) {
    const expected = parse ? "JSON that `parse` accepts" : "a JSON value";
    throw RemudaError.client("client/invalid-argument", `\`data\` must be ${expected} (${thrown})`, thrown);
  }
}
