/** Three nodes behind the manual's nginx configuration, under seeded faults. `REMUDA_SEED` sets the first seed. */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { auditTogether } from "remuda/verify";
import { FULL } from "../../support/machine.mjs";
import { CLASSES } from "../lifecycle/servers.mjs";
import { Team } from "../lifecycle/team.mjs";
import { Cluster, type Node } from "../support/cluster.js";
import { follow, PLAIN, put } from "../support/hosted.js";
import { runNginx } from "../support/nginx.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const [SEEDS, FAULTS] = [5, 10];
/** Longer than the default lease of five seconds. */
const OUTAGE_MS = 7_000;
const RESUME_MS = 10_000;

// One cluster at a time. Several would starve each other, and the waits would measure that.
test.describe.configure({ mode: "default" });

/** Each begins at once, and resolves when it has been repaired. */
const NODE_FAULTS: Record<string, (node: Node) => Promise<unknown>> = {
  async "kill -9"(node) {
    await node.end("SIGKILL");
    await sleep(OUTAGE_MS);
    await node.start();
  },
  async pause({ child }) {
    child.kill("SIGSTOP");
    await sleep(OUTAGE_MS);
    child.kill("SIGCONT");
  },
  async "cut from the database"({ line }) {
    line.cut(true);
    await sleep(OUTAGE_MS);
    line.cut(false);
  },
  async "silent cut from the database"({ line }) {
    line.hold(true);
    await sleep(OUTAGE_MS);
    line.hold(false);
  },
};

function manualNginx({ port, nodes }: Cluster) {
  const [, block] = /```nginx\n(.*?)```/s.exec(readFileSync(join(ROOT, "pkg/docs/operate/cluster.md"), "utf8"));
  const hosts = nodes.map(({ url }) => new URL(url).host);
  return block
    .replace(/10\.0\.0\.(\d):8339/g, (_, number) => hosts[number - 1])
    .replace(/listen 443 ssl;.*/, `listen 127.0.0.1:${port};`);
}

test("new visitors pass a frozen node", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const cluster = new Cluster(programs, await Postgres.start(programs), await freePort()).writeKey();
  await Promise.all([1, 2, 3].map(() => cluster.add(["--trust-proxy"])));
  await runNginx(programs, manualNginx(cluster));
  const owner = { node: cluster.url, token: TOKEN, keys: generateOwnerKeys(), ...PLAIN, state: cluster.database.url };
  const admin = await createStream({ ...owner, name: "team", class: "standard" });
  const visit = async () => put(await programs.own(admin.connect()), "hello");
  await visit();
  const signing = await cluster.owner(admin.streamId);
  const frozen = cluster.nodes.find((node) => node !== signing);
  frozen.child.kill("SIGSTOP");
  // A request that reaches the frozen node is never answered, and these visitors do not try again.
  await Promise.all(Array.from({ length: 6 }, visit));
  frozen.child.kill("SIGCONT");
  const { texts } = follow(await programs.own(admin.connect()));
  await expect.poll(() => texts).toHaveLength(7);
});

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++)
  test(`${FAULTS} faults lose nothing and fork nothing, seed ${seed}.`, async ({ programs }) => {
    test.skip(!FULL, "runs with --full");
    test.setTimeout(900_000);
    let draws = 0;
    const pick = <T>(choices: T[]) =>
      choices[hash("sha256", `${seed} ${draws++}`, "buffer").readUInt32BE() % choices.length];
    const database = await Postgres.start(programs);
    const cluster = new Cluster(programs, database, await freePort()).writeKey();
    await Promise.all([1, 2, 3].map(() => cluster.add(["--trust-proxy"])));
    await runNginx(programs, manualNginx(cluster));

    const team = new Team(cluster.port, seed % 2 === 1, (choices) => choices[0]);
    const { endpoint } = team;
    Object.assign(endpoint.owner, { token: TOKEN, state: database.url });
    await endpoint.deploy();
    await endpoint.listen();
    await team.bot.connect();
    programs.cleanups.push(() => Promise.all([team.bot.client, ...team.devices].map((it) => it.close())));
    for (const user of ["ada", "ben", "cy"]) await team.addDevice(user);
    const clients = team.devices.flatMap(({ clients }) => CLASSES.map((name) => clients[name]));
    const recorders = await Promise.all(clients.map((client) => client.subscribe({ lanes: ["chat"] }).record()));

    // Each device keeps writing in each way. The longest wait of each way is noted.
    let [isOver, longestMs] = [false, {}];
    const rounds = [];
    const writers = team.devices.flatMap((device) =>
      Object.entries(team.writers(device)).map(async ([kind, write]) => {
        for (const index = rounds.push(0) - 1; !isOver; rounds[index]++) {
          const startedMs = performance.now();
          await write();
          longestMs[kind] = Math.max(longestMs[kind] ?? 0, Math.round(performance.now() - startedMs));
          await sleep(400);
        }
      }),
    );
    const failed = Promise.all(writers);
    const everyoneWrites = async () => {
      const before = [...rounds];
      const polling = expect.poll(() => rounds.every((count, index) => count > before[index] + 1), { timeout: 90_000 });
      await Promise.race([failed, polling.toBe(true)]);
    };

    const slow = [];
    try {
      for (let count = 0; count < FAULTS; count++) {
        await everyoneWrites();
        const name = pick([...Object.keys(NODE_FAULTS), "database restart"]);
        const [streamId, waitMs] = [endpoint.streams[pick(CLASSES)].streamId, pick([0, 50, 200, 350])];
        const node = await cluster.owner(streamId);
        await sleep(waitMs);
        longestMs = {};
        if (name in NODE_FAULTS) await NODE_FAULTS[name](node);
        else await database.crash().then(() => database.resume());
        await everyoneWrites();
        console.log(`seed ${seed}, ${name}: the longest writes in ms: ${JSON.stringify(longestMs)}`);
        const isSlow = (kind: string) => longestMs[kind] > RESUME_MS;
        if (name in NODE_FAULTS && Object.keys(longestMs).some(isSlow)) slow.push([name, longestMs]);
      }
    } finally {
      isOver = true;
      await test
        .info()
        .attach("nodes", { body: [team.describe(), ...cluster.nodes.map((it) => it.output)].join("\n\n") });
    }
    await failed;

    const files = await Promise.all(recorders.map(async (stop) => (await stop()).file));
    const { providerSigningKey: providerKey } = (await endpoint.streams.fast.read()).stream;
    const report = await auditTogether(files, { trust: { providerKey } });
    expect([report.result, report.forks]).toEqual(["verified", []]);
    // A newcomer has only what the provider stored.
    await endpoint.onEachStream((stream) => stream.addMember({ user: "newcomer" }));
    await team.addDevice("newcomer");
    await team.check();
    console.log(`seed ${seed}: ${team.saved.length} durable writes`);
    expect(slow).toEqual([]);
  });
