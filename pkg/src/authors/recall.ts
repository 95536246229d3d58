/** Shows the verifier the stored records from before a reader's start, so that it notices their repeats. */

import type { AuthorCheck } from "../cbqs/author-types.js";
import { type PackedPage, unpack } from "../cbqs/page.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Place } from "../cbqs/snapshots.js";
import type { PlaceKey } from "../cbqs/store/types.js";
import { placeKey } from "../common/place.js";
import { PAGE_BYTES } from "../runtime/items.js";
import type { Link } from "../runtime/supervisor.js";
import { HEADER_BYTES } from "./format.js";
import type { Verifier } from "./verifier.js";

/** A reader that resumes first looks at this many stored items before its start, or at this many bytes of them. */
const EARLIER_ITEMS = 4_096n;
const EARLIER_BYTES = 8 << 20;
const STEP_ITEMS = 256n;

export function placeOf({ brokerEpoch = null, sequence }: Partial<Place> & { sequence: bigint }): PlaceKey {
  return placeKey(brokerEpoch, sequence);
}

export class Recall {
  /** By subscription key. A new worker remembers nothing. */
  readonly #done = new Map<string, { generation: number; recalled: Promise<void> }>();

  constructor(
    private readonly remuda: Remuda,
    private readonly link: Link,
    private readonly verifier: Verifier,
  ) {}

  /** Recalls the stored items of a subscription through `after`, once. */
  through(key: string, after: bigint): Promise<void> {
    const [known, { generation }] = [this.#done.get(key), this.remuda.port];
    if (known?.generation === generation) return known.recalled;
    const recalled = this.#readEarlier(key, after).catch((thrown: unknown) => {
      this.#done.delete(key);
      throw thrown;
    });
    this.#done.set(key, { generation, recalled });
    return recalled;
  }

  async #readEarlier(key: string, after: bigint): Promise<void> {
    const steps: AuthorCheck["earlier"][] = [];
    let bytes = 0;
    for (let end = after; end > 0n && end > after - EARLIER_ITEMS && bytes < EARLIER_BYTES; end -= STEP_ITEMS) {
      const step: AuthorCheck["earlier"] = [];
      for (let last = end > STEP_ITEMS ? end - STEP_ITEMS : 0n; last < end; ) {
        const items = unpack((await this.link.call("read", [key, last, PAGE_BYTES, Number(end - last)])) as PackedPage);
        for (const item of items) {
          if (!("record" in item) || !item.payload) continue;
          step.push({ payload: item.payload.slice(0, HEADER_BYTES), place: placeOf(item) });
          bytes += item.payload.length;
        }
        last = items.at(-1)?.item ?? end;
      }
      steps.unshift(step);
    }
    await this.verifier.check([], { earlier: steps.flat() });
  }
}
