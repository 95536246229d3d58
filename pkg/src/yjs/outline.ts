/** The stream's outline says which lanes have records in each batch, so one download proves any number of documents. */
import type { StoreClient } from "../cbqs/store/client.js";
import type { OutlinedBatch, PlaceKey, Point } from "../cbqs/store/types.js";
import { placeOf } from "../documents/proof-mark.js";

/** Holds one stretch of the outline, so that documents which open later do not download it again. */
export class Outline {
  /** The batches were asked for from this point on. The first ones may have expired. */
  #start: Point = "";
  #batches: OutlinedBatch[] = [];

  constructor(
    private readonly archive: Pick<StoreClient, "outline">,
    private readonly signal: AbortSignal,
  ) {}

  /**
   * The retained batches after a point. They end before `through` if the provider has no more, or if `mayContinue` says so.
   * That function is asked with the number of batches of each downloaded page. Calls must not overlap.
   */
  async read(after: Point, through: PlaceKey, mayContinue: (batches: number) => boolean): Promise<OutlinedBatch[]> {
    const held = { start: this.#start, batches: this.#batches };
    if (after < this.#start || after > this.#end) [this.#start, this.#batches] = [after, []];
    for (let isWanted = true; isWanted && this.#end < through; ) {
      const end = this.#end;
      const isBeforeHeld = end < held.start && held.start < through;
      const page = await this.archive.outline(end, isBeforeHeld ? placeOf(held.start) : through, this.signal);
      // A page without batches before the held stretch means that they have expired.
      const reachesHeld = isBeforeHeld && (page.at(-1)?.end ?? held.start) === held.start;
      this.#batches = this.#batches.concat(page, reachesHeld ? held.batches : []);
      isWanted = mayContinue(page.length) && this.#end > end;
    }
    return this.#batches.filter(({ end }) => end > after);
  }

  get #end(): Point {
    return this.#batches.at(-1)?.end ?? this.#start;
  }
}
