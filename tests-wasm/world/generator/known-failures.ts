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
    title: "after a forked writer's snapshot, other readers fail with an error that names no way out",
    symptom: /:(readDocument|document):client\/history-withheld$/,
    after: [/^fork$/, /^split$/],
    seed: 1001228,
    setup: "fast slow flaky",
    steps: [
      "open a1 acme last +4819",
      "type b1 8 +1607",
      "open b2 acme last +1082",
      "fork pruned +7775",
      "split b all 3000 +1569",
      "erase a1 8 +4146",
      "split b open 3000 +1726",
      "serverRead acme command +200",
    ],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
