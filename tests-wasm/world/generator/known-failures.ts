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
    title: "a frozen tab strands the work that it stored offline",
    symptom: /^delivery\/(stored-\w+-lost|hole|order|false-start)$|^assurances\/saved-without-other-tab$/,
    after: [/^frozen tab$/],
    seed: 1,
    setup: "fast",
    steps: ["send a1 +1500", "visitOffline a freeze loaded plain +4000", "send a1 +1500"],
  },
  {
    title: "a message that is too large blocks the later ones of an offline page",
    symptom: /^delivery\/(stored-\w+-lost|hole|order|false-start)$|:misuse\/argument$/,
    after: [/^oversized while held$/],
    seed: 1,
    setup: "standard",
    steps: ["send a1 +1500", "close a1 +1500", "visitOffline a close loaded oversized +4000", "send a1 +1500"],
  },
  {
    title: "another tab's append overtakes one that is held, or that waits on a replaced stream",
    symptom: /^delivery\/(hole|order|false-start)$/,
    after: [/^overtaken by another tab$/],
    seed: 1,
    setup: "standard",
    steps: ["send a1 +1500", "visitOffline a close loaded plain +2000", "send a1 +1500"],
  },
  {
    title: "a failed append leaves the outbox at a recovery",
    symptom: /^outbox\/failed-append-gone$/,
    after: [/^(recover|restore|migrate)$/],
    seed: 1,
    setup: "standard",
    steps: ["sendLarge a1 aboveRecord +1500", "recover acme +1500"],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
