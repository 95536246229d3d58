/** Plays one seeded year in the current folder: `year.mjs SEED PORT MONTHS`. The exit code is 0 if every guarantee held. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { listStreams } from "remuda/admin";
import { Events } from "./events.mjs";
import { DAY_MS, Team, until } from "./team.mjs";

const [seed, port, months] = process.argv.slice(2).map(Number);
const MIB = 1 << 20;

let draws = 0;
const pick = (choices) => choices[hash("sha256", `${seed} ${draws++}`, "buffer").readUInt32BE() % choices.length];

const team = new Team(port, seed % 2 === 1, pick);
const events = new Events(team);

async function step(name, event) {
  console.log(`${(performance.now() / 1000).toFixed(1)} s: ${name}`);
  const limit = setTimeout(() => fail(new Error(`"${name}" did not end`)), 120_000);
  const hint = setTimeout(() => console.log(`  still waiting: ${team.problems()}\n${team.describe()}`), 15_000);
  await event();
  await team.write();
  await team.check();
  for (const timer of [limit, hint]) clearTimeout(timer);
}

/** Waits until last month's records are pruned. No file may be much larger than one month's writes need. */
async function checkResources(firstPeakBytes) {
  let usages;
  await until(async () => {
    usages = await listStreams(team.endpoint.owner);
    // A closed stream's retention starts when maintenance first finds it closed, which may be just now.
    return usages.flatMap((usage) => {
      const held = usage.recordBytes + usage.snapshotBytes + usage.archiveBytes + usage.bookkeepingBytes;
      const isSmall = (held < MIB / 2 || usage.status === "closed") && usage.diskBytes < 8 * MIB;
      return isSmall ? [] : [`expired data stays: ${JSON.stringify(usage)}`];
    });
  });
  // Each recovery adds streams, and the provider caches their files.
  const allowed = usages.reduce((sum, { diskBytes }) => sum + diskBytes, firstPeakBytes + 8 * MIB);
  const peakBytes = team.provider.peakMemoryBytes();
  console.log(`  memory ${peakBytes}, disk ${usages.map(({ diskBytes }) => diskBytes)}`);
  assert(peakBytes < allowed, `the provider's memory exceeds ${allowed} bytes`);
}

async function play() {
  await team.start();
  await step("two members join", async () => {
    for (const user of ["ada", "ben"]) await team.addDevice(user);
    await events.backUp();
  });
  let firstPeakBytes;
  for (let month = 1; month <= months; month++) {
    for (let count = pick([1, 2]); count > 0; count--) {
      const name = pick(Object.keys(events.random));
      await step(name, events.random[name]);
    }
    if (month === (seed % months) + 1) await step("restore of a stocked backup", () => events.restoreStock());
    await step(`month ${month} ends`, async () => {
      await team.writeBulk();
      firstPeakBytes ??= team.provider.peakMemoryBytes();
      await events.pass(30 * DAY_MS);
      await checkResources(firstPeakBytes);
    });
  }
  await step("a newcomer reads everything", async () => {
    await team.endpoint.onEachStream((stream) => stream.addMember({ user: "newcomer" }));
    await team.addDevice("newcomer");
  });
  for (const { token, clients } of team.devices)
    for (const { status } of Object.values(clients)) assert.equal(status.connection, "open", token);
}

function fail(error) {
  console.error(error, `\n${team.describe()}`);
  process.exit(1);
}

await play().catch(fail);
console.log("the year has ended");
process.exit(0);
