/** The shrunk histories of faults that are fixed. */
import type { Failure } from "./known-failures.js";

export const REGRESSIONS: Failure[] = [
  {
    title: "a running server acts on the stream that a recovery has replaced",
    symptom: "owner-calls/setting-ignored:retainedBytesLimit",
    seed: 48,
    setup: "fast",
    steps: ["recover acme +1216", "configure acme server1 retainedBytesLimit +154"],
  },
  {
    title: "deleting a recovered tenant leaves its earlier stream",
    symptom: "deletion/tenant-on-disk",
    seed: 1,
    setup: "standard",
    steps: ["send a1 +1500", "recover acme +5000", "deleteTenant acme command +100"],
  },
  {
    title: "a restore revives a deleted tenant",
    symptom: "deletion/tenant-served",
    seed: 1204,
    setup: "standard slow",
    steps: ["send a1 +1348", "backUp +0", "deleteTenant acme server1 +599", "restore +2"],
  },
  {
    title: "a backup from before a new admin key cannot be recovered",
    symptom: "owner-calls/never-succeeds:recover:admin/wrong-key",
    seed: 173,
    setup: "standard",
    steps: ["replaceKey +506", "restore +516"],
  },
  {
    title: "a visit before a tenant's migration gets an empty stream",
    symptom: "assurances/synced-without-edit",
    seed: 21,
    setup: "fast",
    steps: ["edit b2 +1269", "migrate serversFirst +53"],
  },
  {
    title: "a server with an empty state serves as if it were the first",
    symptom: "delivery/durable-edit-lost",
    seed: 1,
    setup: "fast encrypted authors",
    steps: ["edit a1 +1500", "loseState server2 +100", "edit b1 +3000"],
  },
  {
    title: "a changed retention in the application's code is ignored",
    symptom: "owner-calls/setting-ignored:retentionMs",
    seed: 1,
    setup: "fast",
    steps: ["deploy kept +100"],
  },
  {
    title: "a message that is sent during a recovery shows twice",
    symptom: "delivery/twice",
    seed: 1030,
    setup: "fast encrypted",
    steps: [
      "edit b2 +7022",
      "recover acme +642",
      "edit b1 +1228",
      "sendMany b2 +75",
      "collude +582",
      "sendMany b1 +3111",
      "recover acme +1008",
    ],
  },
  {
    title: "a document of which nothing was read is proven",
    symptom: "assurances/proven-unread",
    seed: 6,
    setup: "fast",
    steps: ["edit b2 +1676"],
  },
  {
    title: "a chat that was once opened as a document is not copied",
    symptom: "delivery/durable-message-lost",
    seed: 107,
    setup: "fast",
    steps: ["sendMany b1 +1628", "snapshot m chat +0", "migrate copyFirst +1484"],
  },
];
