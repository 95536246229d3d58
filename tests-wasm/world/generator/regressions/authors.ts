/** The shrunk histories of fixed faults in the signatures and rights of authors. */
import type { Regression } from "./regression.js";

export const AUTHORS_REGRESSIONS: Regression[] = [
  {
    title: "readers refuse a message whose key a colleague's sign-out has replaced",
    symptom: "delivery/durable-message-lost",
    seed: 1,
    setup: "standard authors",
    steps: [
      "send a1 +3000",
      "cut a provider 3000 +500",
      "send a1 +500",
      "close a1 +0",
      "close a2 +3000",
      "signIn a bob +100",
      "open a1 acme start +3000",
      "signOut a1 unnamed +5000",
      "changeRole acme command bob viewer +5000",
    ],
  },
  {
    title: "an editor repeats another member's message under a new date",
    symptom: "access/wrong-date",
    seed: 31,
    setup: "fast authors",
    steps: ["send a2 +7297", "send b2 +2", "repeat m chat +307", "open b1 acme last +1234"],
  },
  {
    title: "an editor writes under another member's Yjs id",
    symptom: "delivery/durable-edit-lost",
    seed: 1,
    setup: "fast authors",
    steps: ["edit a1 +1500", "offline a 3000 +10", "takeId m +1500", "edit a1 +3000"],
  },
  {
    title: "readers show the message of a viewer",
    symptom: "access/unauthorized-write",
    seed: 1,
    setup: "standard authors",
    steps: ["send a1 +1500", "smuggle viewer chat +3000"],
  },
  {
    title: "readers apply the edit of a former editor",
    symptom: "access/unauthorized-write",
    seed: 1,
    setup: "fast authors encrypted",
    steps: ["edit a1 +1500", "smuggle former other +6000"],
  },
  {
    title: "readers apply the snapshot of a former editor",
    symptom: "access/unauthorized-write",
    seed: 1,
    setup: "fast authors",
    steps: ["edit a1 +1500", "burst a1 +5000", "smuggleSnapshot former +3000", "open b1 acme start +3000"],
  },
  {
    title: "a viewer's leases use up the attempts of a job",
    symptom: "delivery/durable-job-lost",
    seed: 33,
    setup: "standard",
    steps: ["post a1 +106", "lease v +7301", "waitLong +20"],
  },
  {
    title: "readers refuse the appends that a readmitted member had queued",
    symptom: "convergence/lacks-message:author",
    seed: 1,
    setup: "standard authors",
    steps: [
      "send b1 +1500",
      "remove acme command bob +3000",
      "send b1 +100",
      "readmit acme command bob +3000",
      "open b1 acme start +3000",
    ],
  },
  {
    title: "a fast stream's copy names no author for a certificate that both backups lack",
    symptom: "access/author-missing",
    seed: 132239185,
    setup: "fast authors",
    steps: ["send b1 +3000", "restore both byName 1 1 +0", "send b1 +5000"],
  },
];
