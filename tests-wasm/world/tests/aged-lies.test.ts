/** False skips, false outlines and restored backups, on a tenant whose readers skip. */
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
const SKIP_TAG = 5;

async function startLog(world: World) {
  const story = await startAged(world);
  const key = secretKeyOf(story.team.provider, (await story.team.admin.read()).stream.providerSigningKey);
  for (const text of TEXTS) {
    await story.type(12);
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

/** Leaves the hidden record out of a page. With skips, the one before it is signed again to cover its batch. */
function hide(body: Buffer, key: Uint8Array, evenWithoutSkips: boolean): Buffer {
  const page = open("range", body);
  const [list] = slotsOf(page, "RangePage.entries");
  const starts: number[] = list.elements;
  const record = starts.findLastIndex((start) => start < body.indexOf("hidden"));
  const isSkipped = body[starts[record - 1]] === SKIP_TAG;
  if (record < 0 || !(isSkipped || evenWithoutSkips)) return body;
  list.rearrange([...starts.keys()].toSpliced(record, isSkipped ? 3 : 1));
  if (!isSkipped) return page.encode(key);
  const shortened = open("range", page.encode(key));
  // The points of a claim are its floor, its head and the head of its lane.
  const lastHead = (of: typeof page): Buffer => slotsOf(of, "HeadClaim:StreamPoint.next_sequence").at(-2).value;
  lastHead(shortened).set(lastHead(page));
  // This changes nothing, and has the claim signed again.
  slotsOf(shortened, "HeadClaim.as_of_ms").at(-1).falsify("empty", []);
  return shortened.encode(key);
}

test("a record under a false skip is delivered by default, and the claim is evidence", async (world) => {
  const { team, key } = await startLog(world);
  const unwrap = intercept(world, team, "range", (body) => hide(body, key, false));
  const reader = await team.join("reader");
  const claimed = await readThrough(reader, "log", "last", { prove: false });
  expect([textsOf(claimed), claimed.at(-1).assurance]).toEqual([["first", "last"], "claimed"]);
  expect(textsOf(await readThrough(reader, "log", "last"))).toEqual(TEXTS);
  const [{ code, evidence }] = await reader.evidence();
  expect(code).toBe("evidence/false-claim");
  expect((await team.node.imports.verify.audit(evidence)).evidence).toMatchObject([{ code }]);

  unwrap();
  intercept(world, team, "range", (body) => hide(body, key, true));
  const other = await team.join("other");
  const { texts } = follow(other, "log", { from: "start" });
  await world.eventually(async () => expect(await other.evidence()).toMatchObject([{ code: "verify/lane-count" }]));
  expect(texts).toEqual(TEXTS.slice(0, texts.length));
});

test("no false or refused outline makes a false skip pass", async (world) => {
  const { team, key } = await startLog(world);
  intercept(world, team, "range", (body) => hide(body, key, false));
  const read = async (name: string, change: (body: Buffer) => Buffer | null): Promise<void> => {
    const unwrap = intercept(world, team, "outline", change);
    const tab = team.device("ada").open();
    expect(textsOf(await readThrough(await tab.imports.remuda.connect("/access"), "log", "last")), name).toEqual(TEXTS);
    await tab.close();
    unwrap();
  };
  const shapes = new Map<string, string>();
  await read("a refusal", (body) => {
    for (const { path, shape } of open("outline", body).slots) shapes.set(path, shape);
    return null;
  });
  const lists = ["OutlinePage.runs", "OutlineRun.batches", "OutlineBatch.lanes"];
  for (const path of process.env.REMUDA_FULL ? shapes.keys() : lists)
    for (const kind of KINDS[shapes.get(path)])
      await read(`${path} ${kind}`, (body) => {
        const page = open("outline", body);
        for (const slot of slotsOf(page, path)) slot.falsify(kind, []);
        return page.encode(key);
      });
});

test("after a restore, a skip hides no rollback, and the stored outline hides no record", async (world) => {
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

for (const [feature, route] of [
  ["typed", "outline"],
  ["typed claims", "range"],
])
  vitest(`the generator's lies about the ${route} reach a chat of "${feature}"`, async () => {
    const coverage = new Coverage();
    const steps = [
      "send a1 +1500",
      `falsify b ${route} field 3000 1 +0`,
      `rearrange b ${route} entries 3000 2 +0`,
      "open b1 acme start +4000",
    ];
    expect(await play({ seed: 1, setup: `fast kept ${feature}`, steps }, coverage)).toEqual([]);
    expect([...coverage.lies.keys()].sort()).toEqual([`entries:${route}`, `field:${route}`]);
  });
