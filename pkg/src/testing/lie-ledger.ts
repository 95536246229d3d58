/** Fails a test in which the provider tells none of the named lies, because that test has checked nothing. */
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { Lie } from "./lies.js";
import type { ProviderOptions } from "./types.js";

type Stream = Pick<ProviderOptions, "class" | "encrypted">;

/** Whether each lie that a provider was given since its start has changed an answer. */
export type LieRecord = Partial<Record<Lie, boolean>>;

/** The options with which a lie can be told, and what a client must then do. */
type Condition = readonly [streams: readonly Stream[], occasion: string];

const FAST: Stream[] = [{ class: "fast" }];
const STANDARD: Stream[] = [{ class: "standard" }];
const ENCRYPTED: Stream[] = [{ encrypted: true }];
/** The key stream of an encrypted stream is a standard stream. */
const WITH_RECEIPTS = [...STANDARD, ...ENCRYPTED];

const BATCH: Condition = [FAST, "a subscription that receives a record"];
const REPLAY: Condition = [WITH_RECEIPTS, "a subscription that receives a record"];
const LEASE: Condition = [STANDARD, "a work queue that receives a job"];
const DEAD_LETTER: Condition = [STANDARD, "a reader of a queue's dead letters"];
const KEY_BATCH: Condition = [ENCRYPTED, "a call of `publishKeyBatch`"];
const RANGE: Condition = [[{}], "a range read of three batches or more, and no lie of another kind"];

const CONDITIONS: Record<Lie, Condition> = {
  "withhold-record": BATCH,
  "inject-record": [FAST, "a subscription of listed lanes that receives a record"],
  "relabel-lane": [FAST, "a subscription of two or more listed lanes that receives a record"],
  "extra-lane": BATCH,
  "unlinked-receipt": BATCH,
  "wrong-key": BATCH,
  "void-without-transition": BATCH,
  "erase-without-order": BATCH,
  "erase-another-record": BATCH,
  "break-global-chain": REPLAY,
  "break-lane-chain": REPLAY,
  "withhold-receipt": REPLAY,
  "forge-receipt-key": REPLAY,
  "forge-lease": LEASE,
  "fork-group": LEASE,
  "foreign-holder": LEASE,
  "skip-attempt": LEASE,
  "reuse-queue-position": [STANDARD, "a work queue that receives two jobs"],
  "invent-dead-letter": DEAD_LETTER,
  "stray-dead-letter": DEAD_LETTER,
  "forge-dead-letter": DEAD_LETTER,
  "regress-floor": [WITH_RECEIPTS, "two subscriptions that start at pruned records"],
  "unjustified-floor": [WITH_RECEIPTS, "a subscription that starts after the lie is named"],
  "wrong-anchor": [WITH_RECEIPTS, "a subscription that starts at pruned records"],
  "forge-append-receipt": [STANDARD, "an append"],
  "forge-lane-id": [[{}], "a client that creates a lane"],
  "forge-key-receipt": KEY_BATCH,
  "take-forged-batch": [ENCRYPTED, "a call of `publishKeyBatch` with a wrong rotation key"],
  "withhold-batch": RANGE,
  "reorder-batches": RANGE,
  "foreign-batch": RANGE,
};

/** Throws `client/invalid-argument` for a lie that does not exist, or if no client of this stream can meet any of them. */
export function checkLies(lies: readonly Lie[], stream: Stream): void {
  const { class: kind = "fast", encrypted = false } = stream;
  for (const lie of lies) if (!Object.hasOwn(CONDITIONS, lie)) throw invalid("lie", "a key of `LIES`", lie);
  const fits = (it: Stream): boolean => (it.class ?? kind) === kind && (it.encrypted ?? encrypted) === encrypted;
  const [first] = lies;
  if (!first || lies.some((lie) => CONDITIONS[lie][0].some(fits))) return;
  const [[wanted]] = CONDITIONS[first];
  const needed = wanted?.class ? `class: "${wanted.class}"` : "encrypted: true";
  throw RemudaError.client("client/invalid-argument", `the lie "${first}" needs a provider with \`${needed}\``);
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
    const lines = untold.map((lie) => `The provider never told the lie "${lie}". It needs ${CONDITIONS[lie][1]}.`);
    const message = `${lines.join("\n")}\nLies reach only the provider's own stream, not those of \`createStream\`.`;
    if (!mayPass) throw new Error(message);
    console.warn(message);
  }
}
