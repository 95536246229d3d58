/** False jumps, false summaries and restored backups, on a tenant whose readers jump. */
import { test as vitest } from "vitest";
import { Coverage } from "../generator/coverage.js";
import { secretKeyOf } from "../generator/liar.js";
import { play } from "../generator/play.js";
import { askingPlainly, KINDS, open, routeOf } from "../lies/answers.js";
import { readThrough, startAged, textsOf } from "../support/aged.js";
import { follow, refusal, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const TEXTS = ["first", "hidden", "last"];
const JUMP_TAG = 8;

async function startLog(world: World) {
  const story = await startAged(world);
  const key = secretKeyOf(story.team.provider, (await story.team.admin.read()).stream.providerSigningKey);
  for (const text of TEXTS) {
    await story.type(20);
    await story.say("log", text);
  }
  await story.writer.close();
  return { ...story, key };
}

/** `change` gets each answer of a route, and returns null to refuse it. */
function intercept(world: World, team: Team, route: string, change: (body: Buffer) => Buffer | null): () => void {
  return world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(askingPlainly(request), from);
      if (routeOf(request.url) !== route || !response.ok) return response;
      const body = change(Buffer.from(await response.arrayBuffer()));
      return new Response(body, { status: body ? 200 : 404 });
    },
  }));
}

const slotsOf = ({ slots }: ReturnType<typeof open>, path: string) => slots.filter((slot) => slot.path === path);

/** Leaves the hidden record out of a page. If a jump leads to it, its checkpoint and that jump go too. */
function hide(body: Buffer, key: Uint8Array, evenWithoutJumps: boolean): Buffer {
  const page = open("range", body);
  const [list] = slotsOf(page, "RangePage.entries");
  const starts: number[] = list.elements;
  const record = starts.findLastIndex((start) => start < body.indexOf("hidden"));
  const isJumpedTo = body[starts[record - 1]] === JUMP_TAG;
  if (record < 0 || !(isJumpedTo || evenWithoutJumps)) return body;
  list.rearrange(isJumpedTo ? [...starts.keys()].toSpliced(record - 1, 3) : [...starts.keys()].toSpliced(record, 1));
  return page.encode(key);
}

test("a record under a false jump is delivered, and the jump is reported", async (world) => {
  const { team, key } = await startLog(world);
  const unwrap = intercept(world, team, "range", (body) => hide(body, key, false));
  for (const options of [{}, { prove: false }, { from: { last: 3 } }]) {
    const reader = await team.join("reader");
    const codes: string[] = [];
    reader.addEventListener("failure", ({ detail }) => codes.push(detail.failure.code));
    expect(textsOf(await readThrough(reader, "log", "last", options))).toEqual(TEXTS);
    expect(codes).toEqual(["verify/summary"]);
  }

  unwrap();
  intercept(world, team, "range", (body) => hide(body, key, true));
  const other = await team.join("other");
  const { texts } = follow(other, "log", { from: "start" });
  await world.eventually(async () => expect(await other.evidence()).toMatchObject([{ code: "verify/lane-count" }]));
  expect(texts).toEqual(TEXTS.slice(0, texts.length));
});

test("no false proof makes a false jump pass", async (world) => {
  const { team, key } = await startLog(world);
  const read = async (name: string, change: (body: Buffer) => Buffer): Promise<void> => {
    const unwrap = intercept(world, team, "range", (body) => change(hide(body, key, false)));
    const tab = team.device("ada").open();
    expect(textsOf(await readThrough(await tab.imports.remuda.connect("/access"), "log", "last")), name).toEqual(TEXTS);
    await tab.close();
    unwrap();
  };
  const shapes = new Map<string, string>();
  await read("a true proof", (body) => {
    for (const { path, shape } of open("range", body).slots)
      if (/^(Summary|Series|Opening|LaneSeries|MapNode)/.test(path)) shapes.set(path, shape);
    return body;
  });
  const lists = ["SeriesProof.leaves", "SeriesProof.count", "Opening.lanes"];
  for (const path of process.env.REMUDA_FULL ? [...shapes.keys()].filter((it) => !it.endsWith(".version")) : lists)
    for (const kind of KINDS[shapes.get(path)])
      await read(`${path} ${kind}`, (body) => {
        const page = open("range", body);
        for (const slot of slotsOf(page, path)) slot.falsify(kind, []);
        return page.encode(key);
      });
});

test("after a restore, a jump hides no rollback, and the summary of the lost history hides no record", async (world) => {
  const { team, say, type } = await startAged(world);
  await say("log", "kept");
  await say("other", "kept");
  await type(1);
  const backup = team.provider.folder.copy();
  team.provider.restart();
  await type(40);
  await say("log", "lost");
  const device = team.device("ada");
  const tab = device.open();
  const before = await tab.imports.remuda.connect("/access");
  for (const prove of [true, false]) await readThrough(before, "log", "lost", { prove });
  await tab.close();

  // The second history has the same epoch, and a batch at each place of the first.
  team.provider.restart(backup);
  await type(10);
  await say("other", "after the restore");
  await type(80);
  await say("log", "new");
  const after = await device.open().imports.remuda.connect("/access");
  expect(textsOf(await readThrough(after, "other", "after the restore"))).toEqual(["kept", "after the restore"]);
  for (const prove of [true, false])
    expect(await refusal(readThrough(after, "log", "new", { prove }))).toMatch(/^verify\/checkpoint-predecessor/);
});

for (const feature of ["typed", "typed claims"])
  vitest(`the generator's lies about a range reach a chat of "${feature}"`, async () => {
    const coverage = new Coverage();
    const steps = [
      "send a1 +1500",
      "falsify b range field 3000 1 +0",
      "rearrange b range entries 3000 2 +0",
      "open b1 acme start +4000",
    ];
    expect(await play({ seed: 1, setup: `fast kept ${feature}`, steps }, coverage)).toEqual([]);
    expect([...coverage.lies.keys()].sort()).toEqual(["entries:range", "field:range"]);
  });
