/** What many streams and a long history cost on a data folder. Linux only. */
import { readdirSync, readFileSync } from "node:fs";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { metric } from "../support/cluster.js";
import { expect, TOKEN, test } from "../support/programs.js";
import { readQuietLane } from "../support/quiet-lane.js";

const [STREAMS, BATCHES] = [
  Number(process.env.REMUDA_STREAMS ?? 10_000),
  Number(process.env.REMUDA_BATCHES ?? 100_000),
];
const report = (name: string, value: number, unit: string) =>
  console.log(`bench: tenants, ${name} = ${value.toFixed(2)} ${unit}`);

test("10,000 idle streams beside 100", async ({ programs }) => {
  test.setTimeout(1_800_000);
  const host = await programs.host(["--idle-ms", "1000", "--requests-per-second", "100000"]);
  const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: `${programs.folder}/state` };
  const sizes: number[][] = [];
  let created = 0;
  // Creating a stream also opens it. The provider is not restarted in between, and its metrics list every stream.
  for (const count of [100, STREAMS]) {
    const create = async () => {
      while (created < count) await createStream({ ...owner, name: `stream ${created++}` });
    };
    await Promise.all(Array.from({ length: 8 }, create));
    await expect.poll(() => metric(host, "open_streams"), { timeout: 60_000, intervals: [2_000] }).toBe(0);
    const mebibytes = Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${host.child.pid}/status`, "utf8"))[1]) / 1024;
    const files = readdirSync(`/proc/${host.child.pid}/fd`).length;
    sizes.push([mebibytes, files]);
    report(`memory with ${count} idle streams`, mebibytes, "MiB");
    report(`open files with ${count} idle streams`, files, "files");
  }
  report(`memory, ${STREAMS} idle streams over 100`, sizes[1][0] / sizes[0][0], "x");
  report(`open files, ${STREAMS} idle streams over 100`, sizes[1][1] / sizes[0][1], "x");
});

test("the latest 50 messages of a quiet lane", async ({ programs }) => {
  test.setTimeout(1_800_000);
  const { latest, bytes } = await readQuietLane(programs, BATCHES);
  expect(latest.at(-1).data).toBe(99);
  report(`the latest 50 messages among ${BATCHES} batches`, bytes / 1_000, "kB");
});
