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
  {
    title: "two tabs hold appends from one recovery to the next, and those of the tab that reloads first overtake",
    symptom: /^delivery\/(order|hole)$/,
    after: [/^two tabs moved apart$/],
    seed: 624,
    setup: "fast",
    steps: [
      "send b2 +1000",
      "loseAnswer b1 3000 +500",
      "silence b range refuse always 1 +10",
      "recover acme +20000",
      "send b1 +1000",
      "send b2 +1000",
      "suspend b1 12000 +100",
      "recover acme +20000",
    ],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
