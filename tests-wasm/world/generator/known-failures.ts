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
    title: "backdated records expire at once, and no reader is told",
    symptom: /^(convergence\/lacks-message:(gap|silent)|delivery\/(hole|false-start|durable-(message|packed)-lost))$/,
    after: [/^early expiry$/],
    seed: 1,
    setup: "fast short old",
    steps: ["providerClock -25200000 12000 +1000", "send a1 +12000", "open b1 acme start +3000"],
  },
  {
    title: "a clock that was ahead blocks every new reader",
    symptom: /^(accusations|calls|convergence|owner-calls)\//,
    after: [/^early expiry$/],
    seed: 1,
    setup: "fast short old",
    steps: ["send a1 +1500", "providerClock 25200000 12000 +14000"],
  },
  {
    title: "the code's retention overrides a later `configure` of an idle tenant",
    symptom: /^owner-calls\/setting-ignored:retentionMs$/,
    after: [/^deploy$/, /^configure$/],
    seed: 1,
    setup: "fast",
    steps: ["deploy short +10", "configure acme command retentionMs kept +3000"],
  },
  {
    title: "`recover --all --remove` refuses every later member",
    symptom: /client\/access-denied$/,
    after: [/^older state$/, /^remove$/],
    seed: 1,
    setup: "fast",
    steps: ["send b1 +1500", "backUp +0", "remove acme command bob +3000", "restore state again +3000"],
  },
  {
    title: "a restored provider prunes by the backup's retention",
    symptom: /client\/unexplained-gap$/,
    after: [/^restore$/, /^(configure|deploy)$/, /^skip$/],
    seed: 1,
    setup: "fast short",
    steps: [
      "send a1 +1500",
      "backUp +0",
      "configure acme command retentionMs kept +3000",
      "skip hours +100",
      "restore provider again +100",
    ],
  },
  {
    title: "a tenant that both backups lack is created again under the id that its devices remember",
    symptom: /^(convergence|calls|owner-calls|accusations|delivery|assurances)\//,
    after: [/^tenant unknown to both$/],
    seed: 1,
    setup: "fast",
    steps: ["open b1 globex start +1500", "send b1 +1500", "restore both again +3000"],
  },
  {
    title: "a server without the state serves an empty stream at the new provider, and the migration then fails",
    symptom: /^(owner-calls|convergence|calls|delivery|assurances)\//,
    after: [/^migrate without state$/],
    seed: 1,
    setup: "fast",
    steps: ["loseState server2 +10", "send a1 +1500", "migrate serversFirst +10", "send b1 +3000"],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
