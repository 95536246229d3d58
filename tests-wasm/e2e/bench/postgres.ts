/** The provider on PostgreSQL beside the provider on redb, and what a node needs for streams and connections. Linux only. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { Cluster, metric } from "../support/cluster.js";
import { follow, put } from "../support/hosted.js";
import { Postgres } from "../support/postgres.js";
import { expect, freePort, PRODUCTION, type Program, type Programs, TOKEN, test } from "../support/programs.js";

const [RECORDS, CLIENTS, ROUNDS] = [4_000, 4, 3];
const report = (name: string, value: number, unit: string) =>
  console.log(`bench: postgres, ${name} = ${value.toFixed(2)} ${unit}`);
const median = (values: number[]) => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
const kibibytes = ({ child }: Program) =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))[1]);
const ownerAt = ({ url }: Program) => ({ node: url, token: TOKEN, keys: generateOwnerKeys() });

/** The processor time of a process. Its children count once they have ended. */
function seconds(pid: number | string) {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

async function startNodes(programs: Programs, count: number, ...flags: string[]) {
  const database = await Postgres.start(programs);
  const cluster = new Cluster(programs, database, await freePort()).writeKey();
  const command = [PRODUCTION, "--database", database.url, "--key-file", "provider.key", "--listen", "127.0.0.1:0"];
  const limits = ["--max-streams", "20000", "--requests-per-second", "100000", ...flags];
  for (let added = 0; added < count; added++)
    cluster.nodes.push((await programs.start([...command, ...limits])) as never);
  const databaseSeconds = async () =>
    (await database.sql("SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()"))
      .split("\n")
      .reduce((sum, pid) => sum + seconds(pid), 0);
  return { nodes: cluster.nodes, databaseSeconds };
}

async function inParallel(count: number, task: (index: number) => Promise<unknown>) {
  let next = 0;
  const worker = async () => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: 8 }, worker));
}

for (const kind of ["standard", "fast"] as const)
  test(`${kind} appends from four clients`, async ({ programs }) => {
    const [redb, { nodes, databaseSeconds }] = [await programs.host(), await startNodes(programs, 1)];
    const sides = [];
    for (const host of [redb, nodes[0]]) {
      const admin = await createStream({ ...ownerAt(host), name: "log", class: kind });
      const clients = await Promise.all(Array.from({ length: CLIENTS }, () => programs.own(admin.connect())));
      await Promise.all(clients.map((client) => put(client, "first")));
      sides.push({ host, clients, rates: [], before: seconds(host.child.pid) });
    }
    const before = await databaseSeconds();
    for (let round = 0; round < ROUNDS; round++)
      for (const { clients, rates } of sides) {
        const startedMs = performance.now();
        const write = async (client) => {
          for (let sent = 0; sent < RECORDS / CLIENTS; sent += 100)
            await Promise.all(Array.from({ length: 100 }, () => put(client, "x".repeat(100))));
        };
        await Promise.all(clients.map(write));
        rates.push((RECORDS * 1_000) / (performance.now() - startedMs));
      }
    const [onRedb, onPostgres] = sides.map(({ rates }) => median(rates));
    report(`${kind} appends on redb`, onRedb, "records/s");
    report(`${kind} appends on PostgreSQL`, onPostgres, "records/s");
    report(`${kind} appends, PostgreSQL over redb`, onPostgres / onRedb, "x");
    const each = (total: number) => (total * 1_000) / (RECORDS * ROUNDS);
    report(`${kind} append, node's processor time`, each(seconds(nodes[0].child.pid) - sides[1].before), "ms");
    report(`${kind} append, PostgreSQL's processor time`, each((await databaseSeconds()) - before), "ms");
    expect(await metric(nodes[0], "appends_total\\S*")).toBe(RECORDS * ROUNDS + CLIENTS);
  });

test("10,000 idle streams beside 100", async ({ programs }) => {
  test.setTimeout(1_800_000);
  const { nodes } = await startNodes(programs, 1, "--idle-ms", "1000");
  const [node, owner, sizes] = [nodes[0], ownerAt(nodes[0]), []];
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

test("the cost of an open stream and of a connection", async ({ programs }) => {
  test.setTimeout(600_000);
  const [STREAMS, CONNECTIONS, WINDOW_S] = [1_000, 300, 10];
  const { nodes, databaseSeconds } = await startNodes(programs, 2, "--idle-ms", "600000");
  const [node, entry] = nodes;
  const owner = ownerAt(node);
  const admin = await createStream({ ...owner, name: "shared", class: "standard" });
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

  const remote = await createStream({ ...owner, node: entry.url, name: "shared", class: "standard" });
  const writer = await programs.own(admin.connect());
  await put(writer, "first");
  const [memory, readers] = [nodes.map(kibibytes), []];
  await inParallel(CONNECTIONS, async () => readers.push(follow(await programs.own(remote.connect()))));
  const delivered = (count: number) =>
    expect.poll(() => readers.every(({ texts }) => texts.length === count)).toBe(true);
  await delivered(1);
  report("memory of a connection, on its stream's node", (kibibytes(node) - memory[0]) / CONNECTIONS, "KiB");
  report("memory of a connection, on the forwarding node", (kibibytes(entry) - memory[1]) / CONNECTIONS, "KiB");
  const busy = [...nodes.map(({ child }) => seconds(child.pid)), await databaseSeconds()];
  for (let count = 2; count <= 21; count++) await Promise.all([put(writer, "x".repeat(100)), delivered(count)]);
  const used = [...nodes.map(({ child }) => seconds(child.pid)), await databaseSeconds()];
  for (const [index, name] of ["its stream's node", "the forwarding node", "PostgreSQL"].entries())
    report(`a delivery, processor time of ${name}`, ((used[index] - busy[index]) * 1_000) / (20 * CONNECTIONS), "ms");
});
