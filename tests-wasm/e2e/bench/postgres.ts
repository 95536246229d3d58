/** The provider on PostgreSQL beside the provider on redb, and what a node needs for streams and connections. Linux only. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { Cluster, metric } from "../support/cluster.js";
import { follow, put } from "../support/hosted.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, PRODUCTION, type Program, type Programs, TOKEN, test } from "../support/programs.js";

const [RECORDS, CLIENTS, ROUNDS, HISTORY] = [4_000, 4, 3, 100_000];
const report = (name: string, value: number, unit: string) =>
  console.log(`bench: postgres, ${name} = ${value.toFixed(2)} ${unit}`);
const median = (values: number[]) => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
const kibibytes = ({ child }: Program) =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))[1]);
const ownerAt = ({ folder }: Programs, { url }: Program) => ({
  node: url,
  token: TOKEN,
  keys: generateOwnerKeys(),
  state: `${folder}/state-${randomBytes(4).toString("hex")}`,
});

/** The processor time of a process. Its children count once they have ended. */
function seconds(pid: number | string) {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

async function startNodes(programs: Programs, count: number, ...flags: string[]) {
  const database = await Postgres.start(programs);
  const cluster = new Cluster(programs, database, await freePort()).writeKey();
  const command = [PRODUCTION, "--database", database.url, "--key-file", "provider.key", "--listen", "127.0.0.1:0"];
  const limits = ["--requests-per-second", "100000", ...flags];
  for (let added = 0; added < count; added++)
    cluster.nodes.push((await programs.start([...command, ...limits])) as never);
  const databaseSeconds = async () =>
    (await database.sql("SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()"))
      .split("\n")
      .reduce((sum, pid) => sum + seconds(pid), 0);
  return { nodes: cluster.nodes, database, databaseSeconds };
}

async function inParallel(count: number, task: (index: number) => Promise<unknown>) {
  let next = 0;
  const worker = async () => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: 8 }, worker));
}

/** Appends records of 100 bytes. They are random, because encrypted records do not compress. */
function append(clients, count: number) {
  const write = async (client) => {
    for (let sent = 0; sent < count / clients.length; sent += 100)
      await Promise.all(Array.from({ length: 100 }, () => put(client, randomBytes(100))));
  };
  return Promise.all(clients.map(write));
}

for (const kind of ["standard", "fast"] as const)
  test(`${kind} appends from four clients`, async ({ programs }) => {
    const [redb, { nodes }] = [await programs.host(), await startNodes(programs, 1)];
    const sides = [];
    for (const host of [redb, nodes[0]]) {
      const admin = await createStream({ ...ownerAt(programs, host), name: "log", class: kind });
      const clients = await Promise.all(Array.from({ length: CLIENTS }, () => programs.own(admin.connect())));
      await Promise.all(clients.map((client) => put(client, "first")));
      sides.push({ admin, clients, rates: [] });
    }
    for (let round = 0; round < ROUNDS; round++)
      for (const { clients, rates } of sides) {
        const startedMs = performance.now();
        await append(clients, RECORDS);
        rates.push((RECORDS * 1_000) / (performance.now() - startedMs));
      }
    const [onRedb, onPostgres] = sides.map(({ rates }) => median(rates));
    report(`${kind} appends on redb`, onRedb, "records/s");
    report(`${kind} appends on PostgreSQL`, onPostgres, "records/s");
    report(`${kind} appends, PostgreSQL over redb`, onPostgres / onRedb, "x");
    const appends = `appends_total\\{stream="${sides[1].admin.streamId}"\\}`;
    expect(await metric(nodes[0], appends)).toBe(RECORDS * ROUNDS + CLIENTS);
  });

test("10,000 idle streams beside 100", async ({ programs }) => {
  test.setTimeout(1_800_000);
  const { nodes } = await startNodes(programs, 1, "--idle-ms", "1000");
  const [node, owner, sizes] = [nodes[0], ownerAt(programs, nodes[0]), []];
  // Creating a stream also opens it. The node is not restarted in between.
  for (const [from, to] of [
    [0, 100],
    [100, 10_000],
  ]) {
    await inParallel(to - from, (index) => createStream({ ...owner, name: `stream ${from + index}` }));
    await expect.poll(() => metric(node, "open_streams")).toBe(0);
    sizes.push(kibibytes(node));
    report(`memory with ${to} idle streams`, sizes.at(-1) / 1024, "MiB");
  }
  report("memory, 10,000 idle streams over 100", sizes[1] / sizes[0], "x");
});

test("the cost of an open stream", async ({ programs }) => {
  test.setTimeout(600_000);
  const [STREAMS, WINDOW_S] = [1_000, 10];
  const { nodes, databaseSeconds } = await startNodes(programs, 1, "--idle-ms", "600000");
  const [node, owner] = [nodes[0], ownerAt(programs, nodes[0])];
  await createStream({ ...owner, name: "first" });
  const empty = kibibytes(node);
  await inParallel(STREAMS, (index) => createStream({ ...owner, name: `stream ${index}` }));
  await sleep(2_000);
  report("memory of an open stream", (kibibytes(node) - empty) / STREAMS, "KiB");
  const idle = [seconds(node.child.pid), await databaseSeconds()];
  await sleep(WINDOW_S * 1_000);
  report("1,000 open streams, node's load", ((seconds(node.child.pid) - idle[0]) * 100) / WINDOW_S, "% of a core");
  report(
    "1,000 open streams, PostgreSQL's load",
    (((await databaseSeconds()) - idle[1]) * 100) / WINDOW_S,
    "% of a core",
  );
});

for (const kind of ["standard", "fast"] as const)
  test(`the cost of a ${kind} stream with 100,000 records`, async ({ programs }) => {
    test.setTimeout(1_800_000);
    const [MEASURED, CONNECTIONS, DELIVERIES] = [12_000, 200, 50];
    const { nodes, database, databaseSeconds } = await startNodes(programs, 2);
    const [node, entry] = nodes;
    const stream = { ...ownerAt(programs, node), name: "long", class: kind, config: { retainedBytesLimit: 1e9 } };
    const admin = await createStream(stream);
    const busy = async () => [...nodes.map(({ child }) => seconds(child.pid)), await databaseSeconds()];
    const reportTimes = async (work: string, count: number, run: () => Promise<unknown>) => {
      const before = await busy();
      await run();
      const after = await busy();
      for (const [index, name] of ["its stream's node", "the forwarding node", "PostgreSQL"].entries())
        report(`${kind}, ${work}, processor time of ${name}`, ((after[index] - before[index]) * 1_000) / count, "ms");
    };
    const disk = async () =>
      (await database.sql("SELECT pg_database_size(current_database()), pg_current_wal_lsn() - '0/0'")).split("|");

    const remote = await createStream({ ...stream, node: entry.url });
    const writers = await Promise.all(Array.from({ length: CLIENTS }, () => programs.own(remote.connect())));
    const empty = await disk();
    await append(writers, HISTORY);
    const filled = await disk();
    for (const [index, name] of ["tables and indexes", "write-ahead log"].entries())
      report(
        `${kind}, a record in PostgreSQL's ${name}`,
        (Number(filled[index]) - Number(empty[index])) / HISTORY,
        "B",
      );
    await reportTimes("an append", MEASURED, () => append(writers, MEASURED));
    await Promise.all(writers.map((writer) => writer.close()));

    const writer = await programs.own(admin.connect());
    await put(writer, "first");
    const [memory, readers] = [nodes.map(kibibytes), []];
    const subscribe = async () => follow(await programs.own(remote.connect()), "chat", { from: { last: 1 } });
    await inParallel(CONNECTIONS, async () => readers.push(await subscribe()));
    const delivered = (text: string) =>
      expect.poll(() => readers.every(({ texts }) => texts.at(-1) === text), { intervals: [20] }).toBe(true);
    await delivered("first");
    for (const [index, name] of ["its stream's node", "the forwarding node"].entries())
      report(
        `${kind}, a connection, memory of ${name}`,
        (kibibytes(nodes[index]) - memory[index]) / CONNECTIONS,
        "KiB",
      );
    await reportTimes("a delivery", DELIVERIES * CONNECTIONS, async () => {
      for (let count = 0; count < DELIVERIES; count++) {
        const text = randomBytes(50).toString("hex");
        await Promise.all([put(writer, text), delivered(text)]);
      }
    });
    report(`${kind}, memory of the stream's node`, kibibytes(node) / 1024, "MiB");
  });
