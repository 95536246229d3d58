/** The owner's side of `spec/SUMMARY.md`. `aged.test.ts` has the costs of readers, and `aged-lies.test.ts` the lies to them. */
import { routeOf } from "../lies/answers.js";
import { readThrough, startAged, textsOf } from "../support/aged.js";
import type { Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** A visit that jumps. One that reads the 100 other batches exceeds it. */
const VISIT_BYTES = 12_000;

async function startLog(world: World) {
  const story = await startAged(world);
  const grow = async (text: string): Promise<void> => {
    await story.type(100);
    await story.say("log", text);
  };
  await grow("first");
  return { ...story, grow };
}

/** The download of a new device, which must get these texts. */
async function costOf(world: World, team: Team, texts: string[]): Promise<number> {
  await world.sleep(2_000);
  const device = team.device("reader");
  const tab = device.open();
  expect(textsOf(await readThrough(await tab.imports.remuda.connect("/access"), "log", texts.at(-1)))).toEqual(texts);
  await tab.close();
  return device.link.bytes.down;
}

/** Refuses a route of the provider, until the result is called. */
function refuse(world: World, team: Team, route: string): () => void {
  return world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      request.url.endsWith(route) ? new Response("no route", { status: 404 }) : server.fetch(request, from),
  }));
}

const summaryOf = (team: Team): string | undefined =>
  [...team.owner.state.rows.values()].map((row) => /"summary":"(\w+)"/.exec(row)?.[1]).find(Boolean);

test("an idle owner leaves an older summary, and readers prove the rest batch by batch", async (world) => {
  const { team, grow } = await startLog(world);
  expect(await costOf(world, team, ["first"])).toBeLessThan(VISIT_BYTES);
  const allow = refuse(world, team, "summary/next");
  await grow("second");
  expect(await costOf(world, team, ["first", "second"])).toBeGreaterThan(VISIT_BYTES);
  allow();
  await world.sleep(10_000);
  expect(await costOf(world, team, ["first", "second"])).toBeLessThan(VISIT_BYTES);
});

test("a summary that the provider has missed is sent again, and not signed anew", async (world) => {
  const { team, grow } = await startLog(world);
  const allow = refuse(world, team, "summary/put");
  await costOf(world, team, ["first"]);
  const unsent = summaryOf(team);
  await grow("second");
  await costOf(world, team, ["first", "second"]);
  expect(summaryOf(team)).toBe(unsent);
  allow();
  await world.sleep(30_000);
  expect(await costOf(world, team, ["first", "second"])).toBeLessThan(VISIT_BYTES);
});

test("a restored state continues from the provider's later summary", async (world) => {
  const { team, grow } = await startLog(world);
  await costOf(world, team, ["first"]);
  const backup = new Map(team.owner.state.rows);
  await grow("second");
  await costOf(world, team, ["first", "second"]);
  team.owner.state.rows = backup;
  await grow("third");
  expect(await costOf(world, team, ["first", "second", "third"])).toBeLessThan(VISIT_BYTES);
});

test("the owner signs nothing about a second history", async (world) => {
  const { team, grow, type } = await startLog(world);
  await costOf(world, team, ["first"]);
  const backup = team.provider.folder.copy();
  await grow("lost");
  await costOf(world, team, ["first", "lost"]);
  const signed = summaryOf(team);
  team.provider.restart(backup);
  const puts: string[] = [];
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (routeOf(request.url) === "summary/put") puts.push(String(response.status));
      return response;
    },
  }));
  await type(200);
  await world.sleep(60_000);
  await team.join("visitor");
  expect([summaryOf(team), new Set(puts)]).toEqual([signed, new Set(["400"])]);
});

test("an erased message is proven as erased across a jump", async (world) => {
  const { team, writer, type, grow } = await startLog(world);
  const log = await writer.messages("log", { onSkip: () => undefined });
  await (await log.append("secret")).durable;
  const { position } = (await log[Symbol.asyncIterator]().next()).value;
  await type(100);
  await costOf(world, team, ["first", '"secret"']);
  await team.admin.erase(position);
  await grow("last");
  expect(await costOf(world, team, ["first", "last"])).toBeLessThan(VISIT_BYTES + 2_000);
});

test("a copy has a summary before its first member arrives", async (world) => {
  const { team, writer } = await startLog(world);
  await writer.close();
  const { createStream, migrateStream } = team.server.imports.admin;
  const to = await createStream({ ...team.owner, name: "copy", config: { fastBatchMaxRecords: 1 } });
  await migrateStream({ from: team.admin, to, redirect: () => undefined });
  team.admin = to;
  refuse(world, team, "summary/next");
  expect(await costOf(world, team, ["first"])).toBeLessThan(VISIT_BYTES + 2_000);
});
