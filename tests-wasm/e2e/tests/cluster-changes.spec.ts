/** Changes and unread marks on several nodes. `world/tests/changes.test.ts` has their rules. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { generateOwnerKeys, streamSet } from "remuda/admin";
import { FULL } from "../../support/machine.mjs";
import { Cluster } from "../support/cluster.js";
import { PLAIN } from "../support/hosted.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, TOKEN, test } from "../support/programs.js";

const TENANTS = ["a", "b", "c"];
const LEASES = "SELECT count(*) FROM remuda_leases WHERE expires_at > now()";
const FENCES = "SELECT sum(fence) FROM remuda_stores WHERE length(name) = 64";
/** An earlier release has stored none of these rows. */
const FORGET_HEADS = `DELETE FROM remuda_rows
  WHERE encode(key, 'escape') ~ '^(published-|pending-changes|change-|meta.*heads-scheduled)'`;

test("readers on any node miss no change, and wake no idle stream", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const cluster = new Cluster(programs, await Postgres.start(programs), await freePort()).writeKey();
  await Promise.all([
    cluster.balance(),
    ...[1, 2, 3].map(() => cluster.add(["--idle-ms", "12000", "--lease-ms", "10000"])),
  ]);
  const { database, nodes } = cluster;
  const owner = {
    node: cluster.url,
    token: TOKEN,
    keys: generateOwnerKeys(),
    ...PLAIN,
    state: join(programs.folder, "state"),
  };
  const streams = streamSet(owner);

  /** By tenant: the position of its last message. */
  const written: Record<string, string> = {};
  async function write(tenant: string, text: string): Promise<void> {
    await using client = await (await streams.get(tenant)).connect();
    const chat = await client.messages("chat");
    await chat.append(text);
    for await (const { data, position } of chat) {
      written[tenant] = position;
      if (data === text) break;
    }
  }
  /** A reader with one cursor, which takes each page from the next node that runs. */
  function reader() {
    const seen: Record<string, string> = {};
    let [cursor, turn] = [null, 0];
    return async (): Promise<Record<string, string>> => {
      const running = nodes.filter(({ child }) => child.exitCode === null && child.signalCode === null);
      for await (const page of streamSet({ ...owner, node: running[turn++ % running.length].url }).changes({
        cursor,
      })) {
        for (const change of page.changes) if (change.type === "lane") seen[change.tenant] = change.position;
        cursor = page.cursor;
      }
      return seen;
    };
  }
  async function unread(): Promise<string[]> {
    const marks = TENANTS.map((tenant) => ({
      tenant,
      lane: "chat",
      position: tenant === "b" ? null : written[tenant],
    }));
    const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ marks }) };
    const answer = await streams.unreadHandler({ authorize: () => ({ user: "bob" }) })(new Request(cluster.url, init));
    const { states } = await answer.json();
    expect(states.map(({ position }) => position)).toEqual(TENANTS.map((tenant) => written[tenant]));
    return states.flatMap(({ tenant, isUnread }) => (isUnread ? tenant : []));
  }
  const readers = [reader(), reader()];
  const caughtUp = () => Promise.all(readers.map((read) => expect.poll(read, { timeout: 60_000 }).toEqual(written)));
  const rest = () => expect.poll(() => database.sql(LEASES), { timeout: 60_000 }).toBe("0");

  for (const text of ["one", "two"]) {
    let isWriting = true;
    const writing = Promise.all(TENANTS.map((tenant) => write(tenant, text))).finally(() => (isWriting = false));
    while (isWriting) await Promise.all([sleep(300), ...readers.map((read) => read())]);
    await writing;
    await caughtUp();
  }
  await write("a", "before the kill");
  await (await cluster.owner((await streams.get("a")).streamId)).end("SIGKILL");
  await expect(async () => (await streams.get("a")).read()).toPass();
  await caughtUp();

  await rest();
  const fences = await database.sql(FENCES);
  expect([await unread(), await reader()()]).toEqual([["b"], written]);
  expect(await database.sql(FENCES)).toBe(fences);

  await database.sql(FORGET_HEADS);
  await expect.poll(reader(), { timeout: 60_000 }).toEqual(written);
  await rest();
  await database.sql(FORGET_HEADS);
  expect(await unread()).toEqual(["b"]);
});
