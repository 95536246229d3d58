/** A subscription of a successor stream, which continues the one of the same lanes in an earlier stream. */
import { isPlaced } from "../../cbqs/messages/placed.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { replay } from "../../cbqs/page/store/replay.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import type { PlaceKey } from "../../common/place.js";
import { countEarlier, type Position, placeFields, readPosition, Search, type Start } from "./carry-position.js";
import type { Moves } from "./place-map.js";
import { type Spec, type StoredCalls, StoredItems } from "./stored-items.js";

/** An earlier stream of this device, whose redirection the owner has signed. */
export interface Former {
  /** What its item numbers were raised by. */
  base: bigint;
  moves: Moves;
  open(): Promise<Remuda>;
  /** The name, or else the old id, of a lane of the current stream. */
  laneOf(old: Remuda, lane: string): Promise<string | undefined>;
}

/** What is stored of the continuation. Numbers are those of the store. */
interface Row {
  /** The records from before the subscription's own start that iterators give. */
  earlier?: { count: bigint; isWhole: boolean };
  /** Where an iterator without `after` starts. */
  start?: Start;
  /** The gap of a `from: { last }` reader. Like a stored item, it comes until the reader starts at `until` or later. */
  loss?: { gap: Start["gap"]; until: bigint };
}

const ANEW: Required<Row> = {
  earlier: { count: 0n, isWhole: true },
  start: { after: 0n, gap: null },
  loss: { gap: null, until: 0n },
};

/** The item numbers of one stream share these bits. */
export const generationOf = (item: bigint): bigint => item >> 40n;

export class CarriedSubscription {
  #row: Row | undefined;
  /** By the earlier stream's item. Zero stands for an iterator without `after`. */
  readonly #searches = new Map<bigint, Search | Start>();
  #origin: Position | null | undefined;
  #turn: Promise<unknown> = Promise.resolve();

  /** `formers` are newest first. They are null in a client that was opened with `offline`. */
  constructor(
    private readonly remuda: Remuda,
    readonly items: StoredItems,
    private readonly formers: Former[] | null,
  ) {}

  async earlierCount(): Promise<bigint> {
    return (await this.#load()).earlier?.count ?? 0n;
  }

  /** Where a reader continues after an item of an earlier stream, or after zero. Null while that is not found yet. */
  find(after: bigint): Promise<Start | null> {
    return this.#inTurn(() => this.#find(after));
  }

  /** The gap for the records that a recovery has lost, for a reader of the `last` records after `start`. */
  gapBefore(start: bigint, last: number): Promise<Start["gap"]> {
    return this.#inTurn(async () => {
      let { loss } = await this.#load();
      if (!loss && this.formers) {
        loss = { gap: await this.#findLoss(start), until: start + BigInt(last) };
        await this.#save({ loss });
      }
      return loss && start < loss.until ? loss.gap : null;
    });
  }

  async #findLoss(start: bigint): Promise<Start["gap"]> {
    for (const former of this.formers ?? []) {
      const found = await this.#readFrom(former, null);
      if (!found) continue;
      const { lost, next } = found.position;
      // Without the owner's map, any stored record may be lost.
      if (former.moves.isKnown ? lost.length === 0 : !next) return null;
      const [first] = await this.items.after(start, 1);
      const before = placeFields(first && isPlaced(first) ? first : { sequence: 1n });
      const named = lost.length > 0 && { lost: lost.map(({ item, messageId }) => ({ item, messageId })) };
      return { kind: "gap", after: null, before, assurance: "none", ...named };
    }
    return null;
  }

  /** After a pruning, an iterator without `after` starts later. */
  pruned(through: bigint): Promise<void> {
    return this.#inTurn(async () => {
      const { start } = await this.#load();
      if (start && start.after <= through && (start.gap || start.after < 0n))
        await this.#save({ start: { after: through < 0n ? through : 0n, gap: null } });
    });
  }

  /** After a removal or a hydration, nothing is left to continue. */
  reset(): Promise<void> {
    return this.#inTurn(() => {
      this.#searches.clear();
      return this.#save(ANEW);
    });
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(task);
    this.#turn = Promise.allSettled([result]);
    return result;
  }

  async #load(): Promise<Row> {
    // Another tab may have stored more.
    if (!this.#row?.start) this.#row = (await this.remuda.session.table("items").get<Row>(this.items.key)) ?? {};
    return this.#row;
  }

  async #save(change: Row): Promise<void> {
    const row = { ...(await this.#load()), ...change };
    await this.remuda.session.table("items").put(this.items.key, { version: 1, ...row });
    this.#row = row;
  }

  async #find(after: bigint): Promise<Start | null> {
    const { start, earlier } = await this.#load();
    // `from: { last }` chooses its own start.
    if (after === 0n && (start || !this.formers || typeof this.items.spec.from === "object"))
      return start ?? { after: -(earlier?.count ?? 0n), gap: null };
    if (!this.formers) throw RemudaError.client("client/items-gone", "it is of an earlier stream; connect online");
    if (!earlier && !(await this.#countEarlier())) return null;
    let found = this.#searches.get(after);
    if (!found) {
      const position = after === 0n ? await this.#readOrigin() : await this.#readPosition(after);
      const { count, isWhole } = (await this.#load()).earlier ?? ANEW.earlier;
      found = position ? new Search(this.items, position, -count, isWhole) : ANEW.start;
    }
    if (found instanceof Search) found = (await this.#advance(found)) ?? found;
    this.#searches.set(after, found);
    if (found instanceof Search) return null;
    if (after === 0n) await this.#save({ start: found });
    return found;
  }

  /** The search may need records from the provider. It waits through an outage. */
  #advance(search: Search): Promise<Start | null> {
    return search.advance(this.#status()?.caughtUp === true).catch((thrown: unknown) => {
      if (!hasCode(RemudaError.from(thrown), ["client/no-session", "client/range-read"])) throw thrown;
      return null;
    });
  }

  #status() {
    return this.remuda.status.subscriptions.find(({ key }) => key === this.items.key);
  }

  /** Fetches the records between the old position and the head at which this subscription has started. */
  async #countEarlier(): Promise<boolean> {
    const origin = this.items.startsAtHead ? await this.#readOrigin() : null;
    const { boundary, caughtUp } = this.#status() ?? {};
    if (origin && !caughtUp && !(boundary && this.remuda.status.connection === "open")) return false;
    let { earlier } = ANEW;
    try {
      if (origin && boundary) earlier = await countEarlier(this.items, origin);
      if (origin && !earlier.isWhole && this.items.spec.verification !== "receipts")
        earlier.isWhole = (await this.#floor()) <= (origin.moves.through(origin.place) ?? "");
    } catch (thrown) {
      const { code, remedy } = RemudaError.from(thrown);
      if (code === "client/no-range-reads") earlier = { count: 0n, isWhole: false };
      else if (remedy === "retry") return false;
      else throw thrown;
    }
    await this.#save({ earlier });
    return true;
  }

  /** The place through which a fast stream's records have expired, by the provider's signature. */
  async #floor(): Promise<PlaceKey> {
    const lanes = this.items.spec.lanes as string[] | "all";
    return (await replay(this.remuda, { lanes, after: null, through: "" })).floor;
  }

  /** The position before the oldest stored item of the latest earlier stream. Null if the subscription is new. */
  async #readOrigin(): Promise<Position | null> {
    if (this.#origin !== undefined) return this.#origin;
    let origin: Position | null = null;
    for (const former of this.formers ?? []) {
      const found = await this.#readFrom(former, null);
      origin = found?.position ?? origin;
      if (found?.hasStart) break;
    }
    this.#origin = origin;
    return origin;
  }

  async #readPosition(after: bigint): Promise<Position> {
    for (const former of this.formers ?? []) {
      const found = generationOf(former.base) === generationOf(after) && (await this.#readFrom(former, after));
      if (found) return found.position;
    }
    throw RemudaError.client("client/items-gone", `no earlier stream has the item ${after}`);
  }

  async #readFrom(former: Former, after: bigint | null) {
    const old = await former.open();
    return this.#readWith(old, former, after).finally(() => old.close());
  }

  async #readWith(old: Remuda, former: Former, after: bigint | null) {
    const { spec } = this.items;
    const lanes = spec.lanes === "all" ? "all" : await Promise.all(spec.lanes.map((it) => former.laneOf(old, it)));
    if (lanes !== "all" && lanes.includes(undefined)) return null;
    const oldSpec = { ...spec, lanes } as Spec;
    const port: Port<"key" | "boundary" | StoredCalls> = old.port;
    const key = await port.call("key", [oldSpec]);
    const boundary = await port.call("boundary", [key]);
    const { earlier, start } = (await old.session.table("items").get<Row>(key)) ?? {};
    const first = -(earlier?.count ?? 0n);
    const through = after === null ? (start?.after ?? first) : after - former.base;
    if (!boundary || through > boundary.lastItem) return null;
    const items = new StoredItems(port.call.bind(port), key, oldSpec, false);
    const position = await readPosition(items, boundary, former.moves, { first, through });
    for (const record of [...position.handled, ...position.lost]) record.item += former.base;
    position.hasGap ||= after === null && Boolean(start?.gap);
    // Until it has a start or was pruned, it may store copies from before the position in a still earlier stream.
    const isPruned = boundary.lastItem > 0n && (await items.after(0n, 1))[0]?.item !== 1n;
    return { position, hasStart: former.base === 0n || start !== undefined || isPruned };
  }
}
