import type { Stage } from "../stage.js";

export interface StepKind {
  /** The possible values of each argument. Kinds that share a list also share the subset that a seed enables. */
  args: (readonly string[])[];
  /** The step exists only on streams of this class. */
  streamClass?: "fast" | "standard";
  /** Every seed enables it. */
  isEveryday?: boolean;
  /** Kinds that a seed enables along with this one. */
  needs?: string[];
  /** Little can happen after it, so it comes late in a history. */
  isFinal?: boolean;
  /** The next step waits for this one to end. */
  blocks?: boolean;
  /** Returns false if the step cannot apply now. Otherwise the step lasts until the result settles. */
  run(stage: Stage, ...args: string[]): false | Promise<unknown>;
}

export const TABS = ["a1", "a2", "b1", "b2"];
export const DEVICES = ["a", "b"];
export const TENANTS = ["acme", "acme", "acme", "globex"];
export const DURATIONS = ["300", "3000", "12000", "45000"];
