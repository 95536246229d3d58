/**
 * Faults of the product that are not fixed yet. A violation is known if its symptom matches, and all the circumstances
 * came before it. Each history must still show its fault, so an entry ends with its fix.
 */
import type { History } from "./history.js";
import type { Violation } from "./model.js";

interface KnownFailure extends History {
  title: string;
  symptom: RegExp;
  /** Each matches a feature, a kind of step or a circumstance in `Model.happened`. */
  after: RegExp[];
}

export const KNOWN_FAILURES: KnownFailure[] = [
  // A sign-out holds the user's `session` lock while it waits for a frozen tab. Nothing takes that lock from it.
  {
    title: "a tab that freezes during its sign-out keeps the user's later pages from connecting",
    symptom: /^convergence\/lacks-message:(client\/no-progress|silent)$/,
    after: [/^signOut$/, /^freeze$/],
    seed: 1,
    setup: "fast",
    steps: [
      "send a1 +1500",
      "freeze a1 untold +500",
      "signOut a2 unnamed +1000",
      "freeze a2 untold +4000",
      "open a1 acme start +1000",
    ],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
