import { allowProxy } from "../common/proxy.js";
import type { DeadLetterRecord, GroupName, Redrive, Redriven } from "./group-types.js";
import type { ItemSource } from "../runtime/items.js";
import { decodeReason } from "./reason.js";

type Redriving = (over: Redrive, options: { signal?: AbortSignal }) => Promise<Redriven>;

/**
 * A record that its group has given up. It stays in the database, also after it was brought back: the event `delivery-state` tells of that, by
 * whomever it was done.
 */
export class DeadLetter {
  /** The record, and how it died. */
  readonly record: DeadLetterRecord;
  readonly #redrive: (options: { signal?: AbortSignal }) => Promise<Redriven>;

  /** @internal Use `Remuda.deadLetters`. */
  constructor(record: DeadLetterRecord, redrive: (options: { signal?: AbortSignal }) => Promise<Redriven>) {
    allowProxy(this);
    this.record = record;
    this.#redrive = redrive;
  }

  /** Its number: what `after` takes. */
  get item(): bigint {
    return this.record.item;
  }

  /** The text that `reject` was given, or null if it was given none or a hash. */
  get reasonText(): string | null {
    return decodeReason(this.record.reason);
  }

  /**
   * Delivers the record to a consumer again. Repeated calls cause one new delivery cycle.
   *
   * Throws:
   * - `provider/verb-denied` without `REDRIVE`, `provider/delivery-terminal` after the dead letter or its record has
   *   expired, or another `provider/…` refusal.
   * - `client/owner-unreachable` if the request was not sent.
   * - `command/outcome-unknown`, `client/owner-lost` or `client/trap` if its outcome is unknown.
   * - `client/invalid-argument` or `client/closed`.
   * - The reason of `signal`. The request may still take effect.
   */
  redrive(options: { signal?: AbortSignal } = {}): Promise<Redriven> {
    return this.#redrive(options);
  }
}

/** What is stored of the dead letters of a group, each with its way back. */
export function deadLetters(stored: ItemSource<DeadLetterRecord>, { lane, group }: GroupName, redrive: Redriving): ItemSource<DeadLetter> {
  return {
    ...stored,
    read: async (...page) => {
      const records = await stored.read(...page);
      return records.map((record) => {
        const { sequence, cycle } = record;
        return new DeadLetter(record, (options) => redrive({ lane, group, sequence, cycle }, options));
      });
    },
  };
}
