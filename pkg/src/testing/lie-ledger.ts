/** Fails a test in which the provider tells none of the named lies, because that test has checked nothing. */
import { invalid } from "../common/arguments.js";
import type { Lie } from "./lies.js";

/** Whether each lie that a provider was given since its start has changed an answer. */
export type LieRecord = Partial<Record<Lie, boolean>>;

const BATCH = "a fast stream, and a subscription that receives a record";
const REPLAY = "a standard stream, and a subscription that receives a record";
const LEASE = "a standard stream, and a work queue that receives a job";
const DEAD_LETTER = "a standard stream, and a reader of a queue's dead letters";
const RANGE = "a range read of three batches or more, and no lie of another kind";

/** The stream and the client with which each lie can be told. */
const OCCASIONS: Record<Lie, string> = {
  "withhold-record": BATCH,
  "inject-record": "a fast stream, and a subscription of listed lanes that receives a record",
  "relabel-lane": "a fast stream, and a subscription of two or more listed lanes that receives a record",
  "extra-lane": BATCH,
  "unlinked-receipt": BATCH,
  "wrong-key": BATCH,
  "void-without-transition": BATCH,
  "erase-without-order": BATCH,
  "erase-another-record": `${BATCH}. An application's stream also needs an earlier \`erase\``,
  "break-global-chain": REPLAY,
  "break-lane-chain": REPLAY,
  "withhold-receipt": REPLAY,
  "forge-receipt-key": REPLAY,
  "forge-lease": LEASE,
  "fork-group": LEASE,
  "foreign-holder": LEASE,
  "skip-attempt": LEASE,
  "reuse-queue-position": "a standard stream, and a work queue that receives two jobs",
  "invent-dead-letter": DEAD_LETTER,
  "stray-dead-letter": DEAD_LETTER,
  "forge-dead-letter": DEAD_LETTER,
  "regress-floor": "a standard stream, and two subscriptions that start at pruned records",
  "unjustified-floor": "a standard stream, and a subscription that starts after the lie is named",
  "wrong-anchor": "a standard stream, and a subscription that starts at pruned records",
  "forge-append-receipt": "a standard stream, and an append",
  "forge-lane-id": "a client that creates a lane",
  "forge-key-receipt": "an encrypted stream, and a new key batch, as from `removeMember`",
  "take-forged-batch": "an encrypted stream, and a client that uploads a key batch with a wrong rotation key",
  "withhold-batch": RANGE,
  "reorder-batches": RANGE,
  "foreign-batch": RANGE,
};

/** Throws `client/invalid-argument` for a lie that does not exist. Any other may fit a stream that is created later. */
export function checkLies(lies: readonly Lie[]): void {
  for (const lie of lies) if (!Object.hasOwn(OCCASIONS, lie)) throw invalid("lie", "a key of `LIES`", lie);
}

/** Collects a provider's records across its restarts. */
export class LieLedger {
  readonly #told = new Map<Lie, boolean>();
  /** The test has ended the lies, so it does not expect them any more. */
  #isWithdrawn = false;

  get hasUntold(): boolean {
    return [...this.#told.values()].includes(false);
  }

  name(lies: readonly Lie[]): void {
    this.#isWithdrawn = lies.length === 0;
    this.add(Object.fromEntries(lies.map((lie) => [lie, false])));
  }

  add(record: LieRecord): void {
    for (const [lie, isTold] of Object.entries(record) as [Lie, boolean][])
      this.#told.set(lie, isTold || (this.#told.get(lie) ?? false));
  }

  /** Throws once if none of the named lies was told. One lie can end a subscription before the next, so the others only cause a warning. */
  settle(): void {
    const untold = [...this.#told].filter(([, isTold]) => !isTold).map(([lie]) => lie);
    const mayPass = this.#isWithdrawn || untold.length < this.#told.size;
    this.#told.clear();
    if (untold.length === 0) return;
    const lines = untold.map((lie) => `The provider never told the lie "${lie}". It needs ${OCCASIONS[lie]}.`);
    const message = lines.join("\n");
    if (!mayPass) throw new Error(message);
    console.warn(message);
  }
}
