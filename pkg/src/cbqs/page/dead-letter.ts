import { allowProxy } from "../../common/proxy.js";
import type { DeadLetterRecord, GroupName, Redrive, Redriven } from "../group-types.js";
import type { ItemSource } from "../../runtime/items.js";
import { decodeReason } from "./reason.js";
import { decryptReason } from "./reason-cipher.js";
import type { Session } from "./session.js";

type Redriving = (over: Redrive, options: { signal?: AbortSignal }) => Promise<Redriven>;

/**
 * A record that its group has given up. It stays in the database, also after it was brought back: the event `delivery-state` tells of that, by
 * whomever it was done.
 */
export class DeadLetter {
  /** The record, and how it died. */
  readonly record: DeadLetterRecord;
  readonly #reason: string | null;
  readonly #redrive: (options: { signal?: AbortSignal }) => Promise<Redriven>;

  /** @internal Use `Remuda.deadLetters`. */
  constructor(record: DeadLetterRecord, reason: string | null, redrive: (options: { signal?: AbortSignal }) => Promise<Redriven>) {
    allowProxy(this);
    this.record = record;
    this.#reason = reason;
    this.#redrive = redrive;
  }

  /** Its number: what `after` takes. */
  get item(): bigint {
    return this.record.item;
  }

  /** The text that `reject` was given, or null if it was given none or a hash. It is also null without the data key of that time. */
  get reasonText(): string | null {
    return decodeReason(this.#reason);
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
export function deadLetters(session: Session, stored: ItemSource<DeadLetterRecord>, { lane, group }: GroupName, redrive: Redriving): ItemSource<DeadLetter> {
  return {
    ...stored,
    read: async (key, after, ...limits) => {
      const records: DeadLetterRecord[] = [];
      // An erased letter is left out, and an empty page would mean the end.
      for (let last: bigint | undefined = after; records.length === 0 && last !== undefined; ) {
        const page = await stored.read(key, last, ...limits);
        records.push(...page.filter(({ kind }) => kind === "dead-letter"));
        last = page.at(-1)?.item;
      }
      const toLetter = async (record: DeadLetterRecord): Promise<DeadLetter> => {
        const { sequence, cycle } = record;
        const reason = record.reason && (await decryptReason(session, sequence, record.reason));
        return new DeadLetter(record, reason, (options) => redrive({ lane, group, sequence, cycle }, options));
      };
      return Promise.all(records.map(toLetter));
    },
  };
}
