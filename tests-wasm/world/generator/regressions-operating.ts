/** The shrunk histories of fixed faults in restores, migrations, settings and clocks. */
import type { REGRESSIONS } from "./regressions.js";

export const OPERATING_REGRESSIONS: typeof REGRESSIONS = [
  {
    title: "backdated records expire at once, and no reader is told",
    symptom: "convergence/lacks-message",
    seed: 1,
    setup: "fast short old",
    steps: ["providerClock -25200000 12000 +1000", "send a1 +12000", "open b1 acme start +3000"],
  },
  {
    title: "a clock that was ahead blocks every new reader",
    symptom: "accusations/honest-provider:client/unexplained-gap",
    seed: 1,
    setup: "fast short old",
    steps: ["send a1 +1500", "providerClock 25200000 12000 +14000"],
  },
  {
    title: "the code's retention overrides a later `configure` of an idle tenant",
    symptom: "owner-calls/setting-ignored:retentionMs",
    seed: 1,
    setup: "fast",
    steps: ["deploy short +10", "configure acme command retentionMs kept +3000"],
  },
  {
    title: "`recover --all --remove` refuses every later member",
    symptom: "client/access-denied",
    seed: 1,
    setup: "fast",
    steps: ["send b1 +1500", "backUp +0", "remove acme command bob +3000", "restore state again +3000"],
  },
  {
    title: "a restored provider prunes by the backup's retention",
    symptom: "client/unexplained-gap",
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
    symptom: "convergence/never-saved",
    seed: 1,
    setup: "fast",
    steps: ["open b1 globex start +1500", "send b1 +1500", "restore both again +3000"],
  },
  {
    title: "a server without the state serves an empty stream at the new provider, and the migration then fails",
    symptom: "owner-calls/never-succeeds",
    seed: 1,
    setup: "fast",
    steps: ["loseState server2 +10", "send a1 +1500", "migrate serversFirst +10", "send b1 +3000"],
  },
  {
    title: "the clocks of a device and of its provider are both ahead",
    symptom: "convergence/needs-reload:provider/grant-expired",
    seed: 5,
    setup: "fast",
    steps: ["send a1 +1500", "deviceClock a 10800000 +1000", "providerClock 25200000 300000 +300000"],
  },
  {
    title: "the provider takes a snapshot of another history, which no reader can prove",
    symptom: "owner-calls/never-succeeds:readDocument:client/history-withheld",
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
