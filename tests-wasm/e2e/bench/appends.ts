/** The provider's cost of 10,000 standard appends of 100 bytes from four clients, beside a loop that syncs each write. Linux only. */
import { closeSync, fdatasyncSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { expect, TOKEN, test } from "../support/programs.js";

const [RECORDS, CLIENTS] = [10_000, 4];
const payload = "x".repeat(100);

function cost(pid: number) {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  const written = Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))[1]);
  return { seconds: (Number(fields[11]) + Number(fields[12])) / 100, written, atMs: performance.now() };
}

function report(name: string, before: ReturnType<typeof cost>, after: ReturnType<typeof cost>) {
  console.log(`bench: appends, ${name}, processor time = ${(after.seconds - before.seconds).toFixed(2)} s`);
  console.log(`bench: appends, ${name}, written = ${Math.round((after.written - before.written) / RECORDS)} B/record`);
  console.log(
    `bench: appends, ${name}, rate = ${Math.round((RECORDS * 1_000) / (after.atMs - before.atMs))} records/s`,
  );
}

for (const [name, options] of Object.entries({ "one at a time": {}, unordered: { ordered: false } }))
  test(`standard appends, ${name}`, async ({ programs }) => {
    const host = await programs.host();
    const keys = generateOwnerKeys();
    const admin = await createStream({
      node: host.url,
      token: TOKEN,
      keys,
      state: `${programs.folder}/state`,
      name: "log",
      class: "standard",
    });
    const clients = await Promise.all(Array.from({ length: CLIENTS }, () => programs.own(admin.connect())));
    const append = async (client) => (await client.append({ lane: "log", payload, ...options })).durable;
    await Promise.all(clients.map(append));
    const before = cost(host.child.pid);
    const write = async (client) => {
      for (let sent = 0; sent < RECORDS / CLIENTS; sent += 100)
        await Promise.all(Array.from({ length: 100 }, () => append(client)));
    };
    await Promise.all(clients.map(write));
    report(name, before, cost(host.child.pid));
    const metrics = await fetch(`${host.url}/metrics`, { headers: { authorization: `Bearer ${TOKEN}` } });
    const text = await metrics.text();
    const count = (metric: string) =>
      Number(new RegExp(`^remuda_${metric}_total\\{stream="${admin.streamId}"\\} (\\d+)`, "m").exec(text)[1]);
    console.log(`bench: appends, ${name}, per commit = ${(count("appends") / count("commits")).toFixed(1)} records`);
    expect(count("appends")).toBe(RECORDS + CLIENTS);
    const { recordBytes, bookkeepingBytes, diskBytes } = await admin.usage();
    const ratio = diskBytes / (recordBytes + bookkeepingBytes);
    console.log(`bench: appends, ${name}, files over budgets in use = ${ratio.toFixed(2)} x`);
  });

test("a file that is synced after each write", ({ programs }) => {
  const [file, before] = [openSync(join(programs.folder, "plain"), "w"), cost(process.pid)];
  let bytes = 0;
  for (let record = 0; record < RECORDS; record++) {
    bytes += writeSync(file, payload);
    fdatasyncSync(file);
  }
  report("unsigned file", before, cost(process.pid));
  closeSync(file);
  expect(bytes).toBe(RECORDS * payload.length);
});
