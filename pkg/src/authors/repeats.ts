/** Notices a signed record that was appended a second time. */
import { unpack } from "../cbqs/page.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Place } from "../cbqs/snapshots.js";
import { PAGE_BYTES } from "../runtime/items.js";
import type { PlaceKey } from "../snapshots/types.js";
import { placeKey } from "../yjs/place.js";
import { decodeEnvelope } from "./format.js";

/** At least this many of the latest records are remembered, and at most twice as many. */
const REMEMBERED = 50_000;
/** A reader that resumes first looks at this many stored items before its start, or at this many bytes of them. */
const EARLIER_ITEMS = 4_096n;
const EARLIER_BYTES = 8 << 20;
const STEP_ITEMS = 256n;

export function placeOf({ brokerEpoch = null, sequence }: Partial<Place> & { sequence: bigint }): PlaceKey {
  return placeKey(brokerEpoch, sequence);
}

export class Repeats {
  /** The first place of each signature, by its first bytes. */
  #recent = new Map<bigint, PlaceKey>();
  #older = new Map<bigint, PlaceKey>();
  /** By subscription key. */
  readonly #recalled = new Map<string, Promise<void>>();

  constructor(private readonly remuda: Remuda) {}

  /** Whether the payload was seen at another place. A place that is not `isFinal` may become void, so it is not remembered. */
  see(payload: Uint8Array, place: PlaceKey, isFinal = true): boolean {
    const signature = decodeEnvelope(payload)?.signature;
    if (!signature) return false;
    const id = new DataView(signature.buffer, signature.byteOffset).getBigUint64(0);
    const first = this.#recent.get(id) ?? this.#older.get(id);
    if (first !== undefined || !isFinal) return (first ?? place) !== place;
    if (this.#recent.size >= REMEMBERED) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(id, place);
    return false;
  }

  /** Remembers the stored items of a subscription through `after`, once. */
  recall(key: string, after: bigint): Promise<void> {
    const recalled =
      this.#recalled.get(key) ??
      this.#readEarlier(key, after).catch((thrown: unknown) => {
        this.#recalled.delete(key);
        throw thrown;
      });
    this.#recalled.set(key, recalled);
    return recalled;
  }

  async #readEarlier(key: string, after: bigint): Promise<void> {
    const steps: [payload: Uint8Array, place: PlaceKey][][] = [];
    let bytes = 0;
    for (let end = after; end > 0n && end > after - EARLIER_ITEMS && bytes < EARLIER_BYTES; end -= STEP_ITEMS) {
      const step: (typeof steps)[number] = [];
      for (let last = end > STEP_ITEMS ? end - STEP_ITEMS : 0n; last < end; ) {
        const items = unpack(await this.remuda.worker.send("read", [key, last, PAGE_BYTES >> 4]));
        for (const item of items) {
          if (item.item > end || !("record" in item) || !item.payload) continue;
          step.push([item.payload, placeOf(item)]);
          bytes += item.payload.length;
        }
        last = items.at(-1)?.item ?? end;
      }
      steps.unshift(step);
    }
    for (const [payload, place] of steps.flat()) this.see(payload, place);
  }
}
