/** The last message of a lane, with its edits and reactions. It is read from the items that the lane's lists share. */

import { LATEST_CHANGES, parseChange } from "../cbqs/messages/change.js";
import { Changes } from "../cbqs/messages/conversation/changes.js";
import type { LaneState } from "../cbqs/messages/conversation/lane-poll.js";
import { decodeItem, isHidden, isUnchecked, type Message, type Parse } from "../cbqs/messages/message.js";
import { isPlaced, placeAfter, placeOf } from "../cbqs/messages/placed.js";
import { type ListedMessage, toListed } from "../cbqs/messages/unsent.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Subscription } from "../cbqs/page/subscription.js";
import type { Item } from "../cbqs/types.js";
import { companionOf } from "../common/companion.js";
import type { PlaceKey } from "../common/place.js";

const MAX_PAGE = 256;

export interface Preview<T> {
  last: ListedMessage<T> | null;
  /** False if the device lacks records, keys or certificates that the preview needs. */
  isComplete: boolean;
}

/** The items before a number, back to `count` records. `isShort` says that the device lacks some of them. */
type Reader = (before: bigint, count: number) => Promise<{ page: Item[]; isShort: boolean }>;
/** Gives the result of `walk` for the items of a subscription through the place `end`. */
type Use = <U>(subscription: Subscription, end: PlaceKey, walk: Walker<U>) => Promise<Walk<U>>;
/** Reads backwards from the last item. */
type Walker<U> = (read: Reader, lastItem: bigint) => Promise<Walk<U>>;

interface Walk<T> {
  /** Oldest first. */
  messages: Message<T>[];
  isComplete: boolean;
}

export class Previews<T> {
  constructor(
    private readonly remuda: Remuda,
    private readonly parse: Parse<T> | undefined,
  ) {}

  /** It makes no request. */
  stored(name: string, state: LaneState): Promise<Preview<T>> {
    return this.#read(name, state, async (subscription, end, walk) => {
      const boundary = await subscription.boundary();
      const read: Reader = async (before, count) => {
        const { page, lack } = await subscription.storedBefore(before, count);
        return { page, isShort: lack !== null };
      };
      const found = boundary ? await walk(read, boundary.lastItem) : { messages: [], isComplete: false };
      return { ...found, isComplete: found.isComplete && placeAfter(boundary) > end };
    });
  }

  /** It downloads the records that the device lacks, and waits while offline. */
  fetch(name: string, state: LaneState, signal: AbortSignal): Promise<Preview<T>> {
    return this.#read(name, state, (subscription, end, walk) => {
      const read: Reader = async (before, count) => {
        const page = await subscription.loadEarlier(count, { before, signal });
        return { page, isShort: this.remuda.status.connection !== "open" };
      };
      return subscription.reach(end, async () => walk(read, (await subscription.boundary())?.lastItem ?? 0n), signal);
    });
  }

  async #read(name: string, { lane, end, companionEnd }: LaneState, use: Use): Promise<Preview<T>> {
    if (!end) return { last: null, isComplete: true };
    const found = await use(this.#subscribe(name, { last: 1 }), end, this.#walker(this.parse, null));
    const message = found.messages.at(-1);
    if (!message) return { last: null, isComplete: found.isComplete };
    const changes = new Changes(this.parse);
    let { isComplete } = found;
    // A change follows its message.
    if (companionEnd >= placeOf(message.record)) {
      const companion = this.#subscribe(companionOf(lane), LATEST_CHANGES);
      const later = await use(companion, companionEnd, this.#walker(parseChange, message.position));
      changes.set(later.messages.map(toListed));
      isComplete &&= later.isComplete;
    }
    return { last: changes.apply([toListed(message)])[0] ?? null, isComplete };
  }

  #subscribe(lane: string, from: { last: number }): Subscription {
    // As for a list: only an owner's facts announce the erasure orders in a hole.
    const leaping = this.remuda.session.facts && { mayLeap: true as const };
    return this.remuda.subscribe({ lanes: [lane], from, onGap: "accept", ...leaping });
  }

  /** Reads backwards until it has a message, or with `mark` until it has passed that position. */
  #walker<U>(parse: Parse<U> | undefined, mark: string | null): Walker<U> {
    return async (read, lastItem) => {
      const messages: Message<U>[] = [];
      let isComplete = true;
      for (let [before, count] = [lastItem + 1n, 1]; ; count = Math.min(8 * count, MAX_PAGE)) {
        const { page, isShort } = await read(before, count);
        for (const item of page.filter(isPlaced).reverse()) {
          if (mark !== null && item.position < mark) return { messages, isComplete };
          const isLeftOut = isHidden(item) || this.remuda.session.erasing.has(item.messageId);
          const decoded = isLeftOut ? null : decodeItem(item, parse, this.remuda.session);
          isComplete &&= !isUnchecked(item) && !("record" in item && item.sealed === "encryption/no-key");
          if (decoded && "data" in decoded) messages.unshift(decoded);
          if (mark === null && messages.length > 0) return { messages, isComplete };
        }
        if (!page[0] || isShort) return { messages, isComplete: isComplete && !isShort };
        before = page[0].item;
      }
    };
  }
}
