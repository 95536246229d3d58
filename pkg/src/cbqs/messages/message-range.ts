/**
 * Reads the records of a lane between two positions. A position is unsigned, so no proof can start at it.
 * The reader therefore starts at the lane's end, and pages backwards until it meets the position.
 * A range that ends before the stored records is read by itself.
 */
import { RemudaError } from "../../common/error.js";
import { PAGE_BYTES } from "../../runtime/items.js";
import type { HistoryOptions } from "../page/pager.js";
import { patiently } from "../page/patiently.js";
import type { Remuda } from "../page/remuda.js";
import type { Subscription } from "../page/subscription.js";
import type { Item } from "../types.js";
import { readStretch } from "./message-stretch.js";
import { isAppended, placeOf } from "./placed.js";
import { isThrough, type Lineage, lacksOrigin, POSITION, positionOf, recordPosition } from "./position.js";

/** The start of a subscription that reads after a position. Each earlier page is twice as long as the last. */
export const NEAR_END = { last: 16 };
const MAX_PAGE = 1_024;

export interface Range {
  after: string | undefined;
  through: string | null | undefined;
}

interface RangeAfter {
  after: string;
  through: string | undefined;
}

/** A subscription, and its items as they can be decrypted. */
export interface Reader {
  subscription: Subscription;
  items: AsyncIterableIterator<Item>;
}

/** Opens the application's subscription, or one with another start. */
type Open = (from?: HistoryOptions["from"]) => Reader;

function refuse(details: string): never {
  throw RemudaError.client("client/invalid-argument", details);
}

/** The position of a message's own record, in today's form. */
export function toPosition(name: string, value: unknown, lineage: Lineage): string {
  if (typeof value !== "string" || !POSITION.test(value))
    refuse(`\`${name}\` is not the \`position\` of a message or a change`);
  return lineage.currentForm?.(recordPosition(value)) ?? recordPosition(value);
}

/** An `after` that is no position is an item number, which the subscription checks. */
export function toRange(
  { from, after, through }: Record<"from" | "after" | "through", unknown>,
  lineage: Lineage,
): Range {
  const check = (name: string, value: unknown): string => toPosition(name, value, lineage);
  const isPosition = typeof after === "string" && !/^\d{1,20}$/.test(after);
  if (isPosition && from !== undefined && from !== "start") refuse("leave out `from` when `after` is a position");
  if (through === "now" && from === "now") refuse('`from` and `through` cannot both be "now"');
  const end = through === "now" ? undefined : through;
  return {
    after: isPosition ? check("after", after) : undefined,
    through: end === undefined || end === null ? end : check("through", end),
  };
}

/** `prepare` runs before a reader opens, and gives the items that precede the reader's own. */
export async function* readRange(
  remuda: Remuda,
  open: Open,
  { after, through }: Range,
  signal: AbortSignal,
  prepare?: (signal: AbortSignal) => Promise<Item[]>,
): AsyncGenerator<Item> {
  if (through === null || (through && after && isThrough(through, after))) return;
  if (prepare) yield* await prepare(signal);
  for await (const item of after ? readAfter(remuda, open, { after, through }, signal) : open().items) {
    const position = through && positionIn(remuda, item);
    const isEnd = position && isThrough(through, position);
    if (!isEnd || isThrough(position, through)) yield item;
    if (isEnd) return;
  }
}

function positionIn({ session }: Remuda, item: Item): string | null {
  return isAppended(item) || item.kind === "erasure-order" ? positionOf(session, placeOf(item), item.messageId) : null;
}

function liesThrough(remuda: Remuda, item: Item, mark: string): boolean {
  const position = positionIn(remuda, item);
  return position !== null && isThrough(position, mark);
}

async function* readAfter(remuda: Remuda, open: Open, range: RangeAfter, signal: AbortSignal): AsyncGenerator<Item> {
  let reader = open();
  try {
    const unread = await findUnread(remuda, reader, range, signal).catch((error: RemudaError) => {
      if (error?.code !== "client/no-range-reads") throw error;
      return null;
    });
    if (unread) yield* unread;
    else {
      // The marked record is gone. Only a subscription from the start reports whether later ones have expired too.
      await reader.items.return?.();
      reader = open("start");
    }
    for await (const item of reader.items) if (!liesThrough(remuda, item, range.after)) yield item;
  } finally {
    await reader.items.return?.();
  }
}

/** Takes the reader's first item. Returns the items after the mark through that one, or null if the history ends before it meets the mark. */
async function findUnread(
  remuda: Remuda,
  { subscription, items }: Reader,
  { after, through }: RangeAfter,
  signal: AbortSignal,
): Promise<Item[] | null> {
  const first = await items.next();
  if (first.done) return null;
  if ([after, positionIn(remuda, first.value) ?? ""].some(lacksOrigin)) {
    const marked = await findLater(remuda, subscription, first.value, after, signal);
    if (marked !== null) return passThrough(items, marked);
  }
  if (through && !liesThrough(remuda, first.value, through)) {
    const read = (): Promise<Item[] | null> => readStretch(remuda, subscription.spec, { after, through }, signal);
    const stretch = await patiently(remuda, read, signal);
    if (stretch) return stretch;
  }
  let unread: Item[] = [];
  for (let [page, count] = [[first.value], NEAR_END.last]; page[0]; count = Math.min(2 * count, MAX_PAGE)) {
    const handled = page.map((item) => liesThrough(remuda, item, after)).lastIndexOf(true);
    unread = page.slice(handled + 1).concat(unread);
    if (handled >= 0) return unread;
    const before = page[0].item;
    page = await patiently(remuda, () => subscription.loadEarlier(count, { before, signal }), signal);
  }
  return null;
}

/** The number of the first item after `first` that lies through the mark. Without an order, only that shows which items were handled. */
async function findLater(
  remuda: Remuda,
  subscription: Subscription,
  first: Item,
  mark: string,
  signal: AbortSignal,
): Promise<bigint | null> {
  if (liesThrough(remuda, first, mark)) return null;
  await subscription.caughtUp({ signal });
  for (let last: Item | undefined = first; last; ) {
    const page: Item[] = await subscription.read(last.item, PAGE_BYTES, { signal });
    const found = page.find((item) => liesThrough(remuda, item, mark));
    if (found) return found.item;
    last = page.at(-1);
  }
  return null;
}

/** Drops the items through the one with this number. Returns a later one that it has taken. */
async function passThrough(items: Reader["items"], number: bigint): Promise<Item[]> {
  for (;;) {
    const { done, value } = await items.next();
    if (done || value.item === number) return [];
    if (value.item > number) return [value];
  }
}
