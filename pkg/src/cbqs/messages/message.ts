/** A message is a record whose payload is JSON in UTF-8. */
import { RemudaError } from "../../common/error.js";
import { toExactJson } from "../../common/json.js";
import { isTooDeep, TOO_DEEP } from "../../common/nesting.js";
import { placeKey } from "../../common/place.js";
import type { AppendEvent, Item, RecordFields, RecordItem, StandardRecordItem } from "../types.js";
import { epochOf, isPlaced } from "./placed.js";
import { type Lineage, positionOf } from "./position.js";

/** A decoded record. */
export interface Message<T, Source = RecordItem | StandardRecordItem> {
  data: T;
  /** The user who signed it. It is null on a stream without `authors`. On other streams `record.authorship` says why it is null. */
  author: string | null;
  /** Whether the stream's owner has signed it. `author` is then null. */
  isOwner: boolean;
  /** By the writer's clock, which the access endpoint corrects. If there is an `author`, it is the date that the author has signed. */
  createdAt: Date;
  /**
   * Its place in the lane, the same on every device and after a recovery. A later message has a greater string.
   * Retries and refused records that directly follow the message add an end to it, so that they count as read.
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
   * - `erased`: the owner has erased the record. If `item` is the owner's order, it stands for earlier records that you may still show.
   */
  reason: "gap" | "sealed" | "author" | "invalid" | "erased";
  item: Item;
  /**
   * The position of the skipped record, or those of the records that an order has erased. Each equals a message's `record.position`.
   * A gap has none, nor has the order for a whole lane.
   */
  positions: string[];
  /** With `invalid`, the error that was thrown. */
  error?: unknown;
}

/** Why a record is no message. */
type Unreadable = Pick<Skipped, "reason" | "error">;

/** Checks a JSON value and gives it its type. It throws to refuse the value. */
export type Parse<T> = (value: unknown) => T;

/** The part of an item or of a delivery's record that decoding needs. */
export type Decodable = Pick<RecordFields, "payload" | "createdAtMs" | "author" | "authorship"> & {
  /** @internal */
  lastHidden?: RecordFields["lastHidden"];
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
  ownPosition?: string,
): Message<T, Source> | Unreadable {
  if (!record.payload) return { reason: "sealed" };
  if (record.isRefused || REFUSED_AUTHORSHIPS.includes(record.authorship)) return { reason: "author" };
  const parsed = parseData(record.payload, parse);
  if (!("data" in parsed)) return parsed;
  const { author = null, createdAtMs, messageId, lastHidden } = record;
  // The header has the provider's time, and the id has the writer's.
  const date = author ? undefined : DATED_ID.exec(messageId ?? "")?.[1];
  const createdAt = new Date(Number(date ? `0x${date}` : createdAtMs));
  const own = ownPosition ?? positionOfRecord(record, lineage);
  const position = lastHidden ? own + positionOfRecord(lastHidden, lineage) : own;
  return { data: parsed.data, author, isOwner: record.authorship === "owner", createdAt, position, record };
}

export function parseData<T>(payload: Uint8Array, parse: Parse<T> | undefined): { data: T } | Unreadable {
  try {
    const value = JSON.parse(decoder.decode(payload));
    return { data: parse ? parse(value) : value };
  } catch (error) {
    return { reason: "invalid", error };
  }
}

/** The position of a record. It is empty without a sequence. */
export function positionOfRecord(record: object, lineage: Lineage): string {
  const { messageId, brokerEpoch = null, sequence } = record as Decodable;
  return typeof sequence === "bigint" && messageId
    ? positionOf(lineage, placeKey(brokerEpoch, sequence), messageId)
    : "";
}

/** Gives each record of a page from the worker its position. */
export function notePositions(page: Item[], lineage: Lineage): Item[] {
  for (const item of page) if (isPlaced(item)) item.position = positionOfRecord(item, lineage);
  return page;
}

/** Gives a durable append from the worker its position. */
export function withPosition<T extends Pick<AppendEvent, "messageId" | "record">>(append: T, lineage: Lineage): T {
  if (!append.record?.durable) return append;
  const { brokerEpoch, sequence } = append.record;
  const { copyPlace = placeKey(brokerEpoch, sequence), ...record } = append.record;
  const position = copyPlace && positionOf(lineage, copyPlace, append.messageId);
  return { ...append, record: { ...record, position } };
}

/** Any member can use an id, so an id alone confirms nothing. */
export function keyOf({ messageId, fingerprint }: { messageId: string; fingerprint?: number | undefined }): string {
  return `${messageId} ${fingerprint}`;
}

/** Whether every reader of messages leaves this record out, whatever its keys and its `parse`. */
export function isHidden(item: Item): boolean {
  return "record" in item && Boolean(item.isRepeat || item.isRefused);
}

/** Gives each record of a page the last of the hidden ones that directly follow it. */
export function noteHidden(page: Item[]): Item[] {
  let shown: Item | undefined;
  for (const item of page) {
    if (!isHidden(item)) shown = item;
    else if (shown && "record" in shown && "record" in item && shown.lane === item.lane) {
      const { messageId, sequence } = item;
      shown.lastHidden = { messageId, sequence, brokerEpoch: epochOf(item) };
    }
  }
  return page;
}

/** Null for an item that hides no message, such as a lane event. */
export function decodeItem<T>(item: Item, parse: Parse<T> | undefined, lineage: Lineage): Message<T> | Skipped | null {
  if (item.kind === "gap" || item.kind === "snapshot") return { reason: "gap", item, positions: [] };
  if (item.kind === "erased") return { reason: "erased", item, positions: [item.position] };
  if (!("record" in item) || item.record !== "application") return null;
  const decoded = decodeRecord(item, parse, lineage, item.position);
  return "reason" in decoded ? { ...decoded, item, positions: [item.position] } : decoded;
}

/** Refuses data that readers with the same `parse` would skip. */
export function encodeData<T>(data: T, parse: Parse<T> | undefined): string {
  try {
    const text = toExactJson(data);
    parse?.(JSON.parse(text));
    return text;
  } catch (thrown) {
    if (isTooDeep(data)) throw RemudaError.client("client/invalid-argument", `\`data\` is ${TOO_DEEP}`, thrown);
    const expected = parse ? "JSON that `parse` accepts" : "a JSON value";
    throw RemudaError.client("client/invalid-argument", `\`data\` must be ${expected} (${thrown})`, thrown);
  }
}

/** Whether a record is readable, but the device lacked its certificate. */
export const isUnchecked = (item: Item): boolean =>
  "record" in item && item.authorship === "unchecked" && Boolean(item.payload);
