/**
 * Faults that the generator finds and that are not fixed yet. Each has its shrunk history, which must go on failing.
 * In other histories a fault explains a violation if `shows` matches the symptom and each of `after` matches an earlier step.
 */
import type { History } from "./history.js";
import type { Violation } from "./model.js";

export interface Failure extends History {
  title: string;
  symptom: string;
}

interface KnownFailure extends Failure {
  /** The symptoms that the fault can cause. The default is `symptom` alone. */
  shows?: RegExp;
  after: RegExp[];
}

export const KNOWN_FAILURES: KnownFailure[] = [
  {
    title: '"Saved" ignores the unsent text of another tab',
    symptom: "assurances/saved-without-other-tab",
    seed: 22,
    setup: "fast",
    steps: ["edit b1 +1204", "edit b2 +1118"],
    after: [],
  },
  {
    title: "a tab that comes back after a key rotation has the old keys",
    symptom: "delivery/sealed",
    seed: 200,
    setup: "standard encrypted",
    steps: ["send b2 +6045", "pageBack b1 +1383", "changeRole acme command alice viewer +4846", "suspend b1 300 +50"],
    shows: /^convergence\/lacks-message:sealed/,
    after: [/^suspend/],
  },
  {
    title: "the late bytes of a stalled connection store a message twice",
    symptom: "delivery/twice",
    seed: 1,
    setup: "fast",
    steps: ["send a1 +1500", "stall a up 12000 +10", "send a1 +1000", "open a1 acme start +13000"],
    after: [/^(stall|delay)/],
  },
  {
    title: "a key rotation fails an append in flight",
    symptom: "delivery/stored-message-lost",
    seed: 1,
    setup: "fast encrypted",
    steps: [
      "send a1 +1500",
      "stall a up 3000 +10",
      "send a1 +100",
      "changeRole acme server1 carol editor +3500",
      "send a1 +1000",
    ],
    after: [/^(changeRole|remove|migrate|recover|restore) /],
  },
  {
    title: "changes made during an outage go out as the device's last user",
    symptom: "access/wrong-author",
    seed: 1,
    setup: "fast authors",
    steps: [
      "send a1 +1500",
      "signIn a bob +1500",
      "endpointDown a 12000 +1500",
      "open a1 acme start +1500",
      "send a1 +1500",
      "signIn a alice +9000",
      "open a1 acme start +1500",
    ],
    after: [/^signIn/],
  },
  {
    title: "signOut() without a name signs out another user",
    symptom: "access/still-signed-in",
    seed: 1,
    setup: "fast tokens",
    steps: ["send a1 +1500", "signIn a bob +1500", "send a2 +1500", "signOut a1 unnamed +3000"],
    shows: /^delivery\/stored-.*-lost/,
    after: [/^signIn/, /^signOut \w+ unnamed/],
  },
  {
    title: "a client with an expired grant writes under a removed member's key",
    symptom: "access/removed-member-reads",
    seed: 1,
    setup: "standard encrypted authors",
    steps: [
      "send a1 +1500",
      "fork frozen +1500",
      "split a all always +1500",
      "collude +1500",
      "endpointDown a always +1500",
      "remove acme server1 mallory +3000",
      "skip grant +1500",
      "send a1 +5000",
    ],
    after: [/^collude/, /^skip/],
  },
  {
    title: "an editor repeats another member's message under a new date",
    symptom: "access/wrong-date",
    seed: 31,
    setup: "fast authors",
    steps: ["send a2 +7297", "send b2 +2", "repeat m chat +307", "open b1 acme last +1234"],
    shows: /^delivery\/(order|hole|twice)/,
    after: [/^repeat m chat/],
  },
  {
    title: "a viewer's leases use up the attempts of a job",
    symptom: "delivery/durable-job-lost",
    seed: 33,
    setup: "standard",
    steps: ["post a1 +106", "lease v +7301", "waitLong +20"],
    after: [/^lease/],
  },
  {
    title: "an editor writes under another member's Yjs id",
    symptom: "delivery/durable-edit-lost",
    seed: 1,
    setup: "fast authors",
    steps: ["edit a1 +1500", "offline a 3000 +10", "takeId m +1500", "edit a1 +3000"],
    shows: /^(assurances|convergence|delivery)\/.*(edit|saved|tabs)|^access\/wrong-author/,
    after: [/^takeId m/],
  },
];

export function isKnown({ symptom, after: steps }: Violation): boolean {
  return KNOWN_FAILURES.some(
    (failure) =>
      (failure.symptom === symptom || failure.shows?.test(symptom)) &&
      failure.after.every((pattern) => steps.some((step) => pattern.test(step))),
  );
}
