/** Tells the application of the items of one reader that are no messages. */
import { RemudaError } from "../../common/error.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { authorError } from "../author-error.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import type { Remuda } from "../page/remuda.js";
import type { Item } from "../types.js";
import type { Skipped } from "./message.js";
import { isPlaced, placeOf } from "./placed.js";

type OnError = (thrown: unknown) => void;

export class SkipReports {
  /** Present while a report waits for the positions of an order. */
  settled: Promise<void> | undefined;
  /** The records that the reader got as erased items. Their orders come later, and are no news. */
  readonly #erased = new Set<PlaceKey>();
  /** A list reads items again after a restart, and after it has dropped them. */
  readonly #reported = new Set<string>();

  /** `locate` gives the positions of the records that an order has erased. */
  constructor(
    private readonly remuda: Remuda,
    private readonly lane: string,
    private readonly onSkip: ((skipped: Skipped) => void) | undefined,
    private readonly locate: (order: ErasureOrderItem) => Promise<string[]>,
  ) {}

  /** Takes a skipped item, or an order. It returns a promise only if it must find positions first. */
  take(item: Item, skipped: Skipped | null): Promise<void> | void {
    if (item.kind === "erased") this.#erased.add(placeOf(item));
    if (item.kind === "erasure-order") return this.#takeOrder(item);
    if (skipped) this.#report(skipped);
  }

  /** As `take`, for a list. The reports keep their order. */
  takeOnce(item: Item, skipped: Skipped | null, onError: OnError): void {
    const name = `${item.kind} ${isPlaced(item) ? item.position : item.item} ${skipped?.reason}`;
    if (this.#reported.has(name)) return;
    this.#reported.add(name);
    this.afterReports(() => this.take(item, skipped), onError);
  }

  /** Runs `task` once the reports so far are made. That is usually at once. */
  afterReports(task: () => unknown, onError: OnError): void {
    const outcome = this.settled ? this.settled.then(task) : task();
    if (!(outcome instanceof Promise)) return;
    const settled = outcome.catch(onError).then(() => {
      if (this.settled === settled) this.settled = undefined;
    });
    this.settled = settled;
  }

  #takeOrder(item: ErasureOrderItem): Promise<void> | void {
    const news = item.records.filter(
      ({ brokerEpoch, sequence }) => !this.#erased.delete(placeKey(brokerEpoch, sequence)),
    );
    // Only the application's `onSkip` needs the positions of an order.
    if (!this.onSkip) return;
    const report = (positions: string[]): void => this.#report({ reason: "erased", item, positions });
    if (news.length > 0) return this.locate(item).then(report);
    if (item.isWholeLane) report([]);
  }

  /** Other skipped records than gaps and refused ones may be no messages at all, so only `onSkip` gets them. */
  #report(skipped: Skipped): void {
    const { remuda, lane, onSkip } = this;
    if (onSkip) onSkip(skipped);
    else if (skipped.reason === "author")
      remuda.report(authorError("client/author-rejected", `a message in lane ${lane}`));
    else if (skipped.reason === "gap") {
      const error = RemudaError.client("client/messages-missing", `lane ${lane}`);
      console.warn(`remuda: ${error.message}`);
      remuda.report(error);
    }
  }
}

/** A reader that works offline reports an order without the positions that it cannot get. */
export function noneIfUnreachable(error: RemudaError): string[] {
  if (error?.remedy !== "retry") throw error;
  return [];
}
