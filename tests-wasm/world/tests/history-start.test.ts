/** `loadEarlier` ends a history only at its verified start, and a refused range read can be tried again. */
import { readChat, say } from "../support/chat-members.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const DAY_MS = 86_400_000;
const HAS_EARLIER = 25;

type Lie = (page: Buffer) => Response;

const LIES: Record<string, Lie> = {
  "an empty page": (page) => new Response(Buffer.concat([page.subarray(0, HAS_EARLIER), Buffer.of(0, 1, 0, 0, 0, 0)])),
  "status 404": () => new Response(null, { status: 404 }),
  "status 503": () => new Response(null, { status: 503 }),
};

function watchRanges(world: World, { provider }: Team): { lie: Lie | null; bytes: number } {
  const ranges = { lie: null, bytes: 0 };
  world.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (!request.url.includes("/range") || !response.ok) return response;
      const page = Buffer.from(await response.clone().arrayBuffer());
      ranges.bytes += page.length;
      return ranges.lie?.(page) ?? response;
    },
  }));
  return ranges;
}

async function openAtLast(world: World, team: Team): Promise<(count?: number) => Promise<unknown[]>> {
  const { chat, shown } = await readChat(await team.join("bob"), { from: { last: 1 } });
  await world.eventually(() => expect(shown).toHaveLength(1));
  return async (count) => (await chat.loadEarlier(count)).map(({ data }) => data);
}

for (const kind of ["fast", "standard"] as const)
  for (const hasFloor of [false, true]) {
    const title = `a ${kind} chat${hasFloor ? " with expired messages" : ""}`;
    const start = async (world: World): Promise<Team> => {
      const team = await startTeam(world, { class: kind, config: { retentionMs: DAY_MS } });
      team.provider.restart();
      if (hasFloor) {
        await say(team, "alice", "expired");
        await world.skip(2 * DAY_MS);
        await using _ = await team.join("visitor");
        await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
        team.provider.restart();
      }
      return team;
    };

    test(`no unsigned answer ends ${title}`, async (world) => {
      const team = await start(world);
      const ranges = watchRanges(world, team);
      await say(team, "alice", 0, 1, 2, 3, 4);
      for (const [name, lie] of Object.entries(LIES))
        for (const honest of kind === "fast" || hasFloor ? [0, 1, 2] : [0]) {
          const loadEarlier = await openAtLast(world, team);
          let count = 0;
          ranges.lie = (page) => (count++ < honest ? null : lie(page));
          expect(await refusal(loadEarlier()), `${name} ${honest}`).toMatch(/^client\/(unexplained-gap|range-read)/);
          ranges.lie = null;
          expect([await loadEarlier(), await loadEarlier()]).toEqual([[0, 1, 2, 3], []]);
        }
      const loadEarlier = await openAtLast(world, team);
      ranges.lie = (page) => new Response(page.fill(0, HAS_EARLIER, HAS_EARLIER + 1));
      expect([await loadEarlier(2), await loadEarlier()]).toEqual([
        [2, 3],
        [0, 1],
      ]);
    });

    test(`the start of ${title} costs little in a busy stream, also with a second lane`, async (world) => {
      const team = await start(world);
      const [ranges, writer] = [watchRanges(world, team), await team.join("writer")];
      for (let count = 0; count < 140; count++) await put(writer, "noise", "other");
      await put(writer, "0", "second");
      await say(team, "alice", 0, 1);
      const loadEarlier = await openAtLast(world, team);
      ranges.bytes = 0;
      expect(await loadEarlier()).toEqual([0]);
      expect(ranges.bytes).toBeLessThan(10_000);
      for (const [lanes, count] of [
        [["chat", "second"], 3],
        ["all", 143],
      ] as const) {
        const subscription = writer.subscribe({ lanes, from: "now" });
        await subscription.caughtUp();
        expect((await subscription.loadEarlier(200)).filter((it) => it.record === "application")).toHaveLength(count);
      }
    });

    test(`${title} opens once range reads work again`, async (world) => {
      const team = await start(world);
      await say(team, "alice", 0, 1);
      const ranges = Object.assign(watchRanges(world, team), { lie: LIES["status 404"] });
      const bob = await team.join("bob");
      const views = [await readChat(bob), await readChat(bob, { from: { last: 1 } })];
      await world.sleep(20_000);
      ranges.lie = null;
      await world.eventually(() => expect(views.map((it) => it.error ?? it.shown)).toEqual([[0, 1], [1]]));
    });
  }

test("messages become durable while their chat cannot read its last ones", async (world) => {
  const team = await startTeam(world, { class: "fast" });
  await say(team, "alice", "hello");
  const ranges = watchRanges(world, team);
  ranges.lie = LIES["status 503"];
  const { chat, shown } = await readChat(await team.join("bob"), { from: { last: 1 } });
  await world.sleep(1_000);
  for (const text of ["one", "two", "three"]) await (await chat.append(text)).durable;
  ranges.lie = null;
  await world.eventually(() => expect(shown).toEqual(["three"]));
});

test("messages become durable while their chat cannot read its first ones", async (world) => {
  const team = await startTeam(world, { class: "fast" });
  await say(team, "alice", "hello");
  const ranges = watchRanges(world, team);
  ranges.lie = LIES["status 503"];
  const { chat, shown } = await readChat(await team.join("bob"));
  await world.sleep(1_000);
  for (const text of ["one", "two"]) await (await chat.append(text)).durable;
  expect(shown).toEqual([]);
  ranges.lie = null;
  await world.eventually(() => expect(shown).toEqual(["hello", "one", "two"]));
});
