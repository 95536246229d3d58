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
    title: "a setting that the code changes and changes back does not override the `configure` of an idle tenant",
    symptom: /^owner-calls\/setting-ignored:retentionMs$/,
    after: [/^deploy undone$/, /^configure$/],
    seed: 4,
    setup: "fast kept",
    steps: ["configure acme command retentionMs short +3000", "deploy short +3000", "deploy kept +3000"],
  },
  {
    title: "after an outage on a slow link, an edit waits for seconds behind other long-poll requests",
    symptom: /^calls\/unexplained:document:client\/no-progress$/,
    after: [/^slow$/, /^wiki$/],
    seed: 110046,
    setup: "fast encrypted rotating slow lean patient wiki",
    steps: [
      "sendMany a2 +67",
      "edit a1 +936",
      "visitOffline b crash loaded +14",
      "visitOffline a crash loaded +5",
      "erase b2 5 +2",
      "pageBack b1 +1305",
      "erase a1 6 +298",
      "open b1 globex start +5",
      "wait +1004",
      "open a1 acme start +53",
      "send a1 +35",
      "stall a down 3000 +66",
      "stall a down 12000 +57",
      "stall a down 12000 +678",
      "send a1 +1856",
      "type a1 6 +7003",
      "type b1 6 +3",
      "upload b1 small +1647",
      "loseAnswer a1 always +48",
      "wait +419",
      "calm +0",
      "deleteFile a1 +200",
      "send a1 +200",
      "type a1 5 +200",
    ],
  },
  {
    title: "an append fails as too old after the clocks of its device and its provider were set",
    symptom: /^calls\/unexplained:send:provider\/idempotency-expired$/,
    after: [/^providerClock$/],
    seed: 110101,
    setup: "standard old tokens asks slow cold",
    steps: [
      "open b2 acme start +0",
      "workBriefly b2 150 +1903",
      "pageBack b2 +534",
      "visitOffline a close loaded +1055",
      "loseAnswer b1 12000 +1490",
      "visitOffline a close loaded +1313",
      "send b1 +7389",
      "deviceClock a -18000000 +1648",
      "visitOffline a close loaded +1770",
      "providerClock -25200000 12000 +906",
      "deviceClock b -18000000 +371",
      "sendMany b1 +2340",
      "deviceClock b 90000 +2",
      "replaceKey +4243",
      "sendMany b1 +58",
      "upload b1 small +9",
    ],
  },
];

export function knownFailureOf({ symptom, after }: Violation): KnownFailure | undefined {
  const hasHappened = (pattern: RegExp): boolean => after.some((it) => pattern.test(it));
  return KNOWN_FAILURES.find((known) => known.symptom.test(symptom) && known.after.every(hasHappened));
}
