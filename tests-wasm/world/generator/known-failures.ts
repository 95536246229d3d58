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
    title: "after admin keys were replaced during a migration, the target has an old key and an edit stays unsent",
    symptom: /^(owner-calls\/admin-key-kept|delivery\/stored-edit-lost)$/,
    after: [/^migrate$/, /^replaceKey$/, /^collude$/],
    seed: 56650130,
    setup: "fast encrypted authors kept short old asks rotating flaky",
    steps: [
      "edit a2 +72",
      "open b1 globex last +1392",
      "smuggle former other +2030",
      "overwrite +1836",
      "replaceKey +367",
      "erase b1 6 +1313",
      "type b1 6 +663",
      "sendMany b2 +30",
      "silence b range refuse 3000 6 +0",
      "migrate copyFirst +932",
      "replaceKey +44",
      "loseAnswer b2 45000 +162",
      "migrate copyFirst +473",
      "visitOffline b crash loaded +55",
      "loseAnswer b2 300 +1090",
      "upload b1 large +757",
      "upload b2 large +0",
      "overwrite +2646",
      "visitOffline b crash atOnce +164",
      "replaceKey +167",
      "fork pruned +23",
      "split a range always +2038",
      "collude +932",
      "loseAnswer a1 300 +995",
      "silence a range withhold 3000 6 +50",
      "migrate copyFirst +1961",
      "edit a2 +3",
      "replaceKey +3",
      "calm +0",
      "trespass a2 +200",
      "follow command +200",
      "pack a1 +200",
      "type a2 6 +200",
      "pack a2 +200",
      "disconnect a2 +200",
      "type a2 6 +200",
      "serverRead globex command +200",
      "archive a2 +200",
      "pack b1 +200",
      "remove globex command bob +200",
    ],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
