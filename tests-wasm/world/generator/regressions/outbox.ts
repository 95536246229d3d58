/** The shrunk histories of fixed faults in the outbox. */
import type { Regression } from "./regression.js";

export const OUTBOX_REGRESSIONS: Regression[] = [
  {
    title: "a frozen tab strands the work that it stored offline",
    symptom: "delivery/stored-message-lost",
    seed: 1,
    setup: "fast",
    steps: ["send a1 +1500", "visitOffline a freeze loaded plain +4000", "send a1 +1500"],
  },
  {
    title: "a message that is too large blocks the later ones of an offline page",
    symptom: "delivery/stored-message-lost",
    seed: 1,
    setup: "standard",
    steps: ["send a1 +1500", "close a1 +1500", "visitOffline a close loaded oversized +4000", "send a1 +1500"],
  },
  {
    title: "the late bytes of a stalled connection store a message twice",
    symptom: "delivery/twice",
    seed: 1,
    setup: "fast",
    steps: ["send a1 +1500", "stall a up 12000 +10", "send a1 +1000", "open a1 acme start +13000"],
  },
  {
    title: "a message stays queued behind one that a second history has acknowledged",
    symptom: "delivery/stored-message-lost",
    seed: 137756282,
    setup: "fast authors flaky cold polling",
    steps: [
      "fork pruned +4",
      "edit b2 +1",
      "split b all always +559",
      "sendMany b1 +451",
      "visitOffline b freeze loaded retract +3389",
      "send b1 +200",
    ],
  },
  {
    title: "an append stays unverified on a page that a range of a second history has halted",
    symptom: "calls/unexplained:send:outbox/unverified",
    seed: 1,
    setup: "fast",
    steps: [
      "send a1 +2000",
      "send b1 +2000",
      "cut b provider 12000 +10",
      "burst a2 +3000",
      "visitOffline b crash loaded plain +4",
      "fork frozen +1728",
      "split b reads 12000 +5000",
      "type a1 6 +5387",
      "sendMany b1 +4000",
      "calm +0",
      "pack b1 +200",
    ],
  },
  {
    title: "an append fails as unverified while the subscription that would confirm it retries its first read",
    symptom: "calls/unexplained:send:outbox/unverified",
    seed: 231511975,
    setup: "fast tokens flaky cold wiki",
    steps: ["sendMany b2 +639", "edit a2 +1294", "open b1 acme last +410", "sendMany b1 +2"],
  },
  {
    title: "an append whose answer was lost fails as unverified before the subscription from the start has read it",
    symptom: "calls/unexplained:send:outbox/unverified",
    seed: 35642733,
    setup: "fast assigned flaky cold wiki",
    steps: ["loseAnswer a1 3000 +8503", "wait +4", "type a1 1 +199", "loseAnswer b2 3000 +7966"],
  },
];
