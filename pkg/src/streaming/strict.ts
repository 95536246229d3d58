/** The engine's extra contract with a processor that rejects every replay and every other epoch. Only MLS uses it. */
import type { Outcome, Preparation } from "./processor.js";

export interface NumberedPreparation extends Preparation {
  /** The send's number in its group. */
  number: bigint;
}

export type StrictOutcome = Outcome & {
  /** With `rejected`: the group's new state. */
  recordedState?: Uint8Array;
  /** With `applied`: our own envelope was not the queued content, so the send is prepared again. */
  isInterim?: boolean;
};

export interface StrictProcessor {
  /** Whether the send must wait. */
  holds(preparation: NumberedPreparation): boolean;
  /** Whether the attempt with these staged bytes may share a Publish with others. */
  canBatch(staged: Uint8Array): boolean;
  /** Judges a welcome for a stored group. Returns the state to install, a refusal, or null to apply the engine's own rules. */
  rejoin(joined: Uint8Array, stored: Uint8Array): Uint8Array | "stale" | "conflicting" | null;
}
