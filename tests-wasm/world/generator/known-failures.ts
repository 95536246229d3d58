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
    title: "a tab that is recovering from a dead database takes a sign-out for lost data, and stays signed in",
    symptom: /^(calls\/unexplained:(event:client\/data-lost|halt:client\/items-gone)|access\/still-signed-in)$/,
    after: [/^breakStorage$/, /^signOut$/],
    seed: 1,
    setup: "fast cold",
    steps: [
      "prove a1 +13447",
      "pageBack a2 +777",
      "pageBack b2 +5016",
      "breakStorage a1 hangs +806",
      "calm +0",
      "signOut a1 named +200",
    ],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
