/** Proves that the provider's lists leave out no retained record of a fast stream that is being copied. */
import type { Remuda } from "../cbqs/remuda.js";
import { replay } from "../cbqs/store/replay.js";
import type { BatchRecord, PlaceKey } from "../cbqs/store/types.js";
import { later } from "../common/place.js";
import { readMarks } from "../documents/proof-mark.js";
import type { LaneContent } from "./copy-document.js";
import { adminError } from "./error.js";

/** The retained batches of each lane, from a verified replay. */
export class RetainedBatches {
  readonly laneEvents: Uint8Array[] = [];
  readonly #byLane = new Map<string, Set<PlaceKey>>();
  /** The batches through this place have expired, so only the provider's index lists them. */
  #floor: PlaceKey = "";

  private constructor(
    private readonly remuda: Remuda,
    private readonly lanes: string[] | "all",
    private readonly through: PlaceKey,
    private readonly isNeeded: (record: BatchRecord) => boolean = () => true,
  ) {}

  /** It remembers only the batches with a record for which `isNeeded` returns true. */
  static async read(
    remuda: Remuda,
    lanes: string[] | "all",
    through: PlaceKey,
    isNeeded?: (record: BatchRecord) => boolean,
  ): Promise<RetainedBatches> {
    const found = new RetainedBatches(remuda, lanes, through, isNeeded);
    found.#floor = await found.#replay(true);
    return found;
  }

  /** The place through which batches have expired. */
  static floor(remuda: Remuda, through: PlaceKey): Promise<PlaceKey> {
    return new RetainedBatches(remuda, "all", through).#replay(false);
  }

  /** Whether some batches have expired. */
  get hasFloor(): boolean {
    return this.#floor !== "";
  }

  requireListed(lanes: string[]): void {
    const listed = new Set(lanes);
    for (const lane of this.#byLane.keys())
      if (!listed.has(lane)) throw adminError("admin/copy-incomplete", `lane ${lane} has records, but is not listed`);
  }

  async requireWhole(lane: string, { covered, places }: LaneContent): Promise<void> {
    const lacking = [...(this.#byLane.get(lane) ?? [])].filter((place) => place > covered && !places.has(place)).at(-1);
    if (!lacking) return;
    // It may have expired since the replay.
    const floor = await this.#replay(false);
    this.#floor = later(this.#floor, floor);
    if (lacking > floor)
      throw adminError("admin/copy-incomplete", `the index of lane ${lane} lacks the batch ${lacking}`);
  }

  /** Whether signatures cover the lane's whole history, also the part in its snapshot. */
  proves({ entries, covered }: LaneContent): boolean {
    return !readMarks(entries).isUnprovable && covered >= this.#floor;
  }

  /** Returns the last floor that it passes. Without `isWhole`, it stops at the first batch. */
  async #replay(isWhole: boolean): Promise<PlaceKey> {
    let [floor, reached]: [PlaceKey, PlaceKey] = ["", ""];
    const pass = (place: PlaceKey): void => {
      if (reached < this.through && place > reached) floor = reached = place;
    };
    await replay(this.remuda, {
      lanes: this.lanes,
      after: null,
      onBatch: ({ after, end, records, laneEvents }) => {
        pass(after ?? "");
        reached = end.place;
        if (!isWhole || end.place > this.through) return;
        this.laneEvents.push(...laneEvents);
        for (const { lane } of records.filter(this.isNeeded))
          this.#byLane.set(lane, (this.#byLane.get(lane) ?? new Set()).add(end.place));
      },
      onEnd: pass,
      isDone: () => reached >= this.through || (!isWhole && reached !== ""),
    });
    return floor;
  }
}
