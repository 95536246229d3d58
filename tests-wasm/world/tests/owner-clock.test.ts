/** The provider's clock neither dates a message nor makes a young record count as expired. */
import { placeKey } from "../../../pkg/src/common/place.js";
import { readChat, say } from "../support/chat-members.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const HOUR_MS = 3_600_000;
const config = { retentionMs: 12 * HOUR_MS, idempotencyHorizonMs: HOUR_MS };

async function setClock({ provider }: Team, skewMs: number): Promise<void> {
  await provider.stop();
  provider.skewMs = skewMs;
  provider.start();
}

async function untilPruned(world: World, team: Team): Promise<void> {
  await using _ = await team.join("visitor");
  await world.sleep(180_000);
  expect((await team.admin.usage()).recordBytes).toBe(0);
}

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: backdated records cannot expire unnoticed, until the owner accepts their loss`, async (world) => {
    const team = await startTeam(world, { class: kind, config });
    await team.provider.stop();
    await world.skip(48 * HOUR_MS);
    await setClock(team, -13 * HOUR_MS);
    await say(team, "alice", 0, 1);
    await setClock(team, 0);
    await untilPruned(world, team);
    await say(team, "alice", 2);
    const bob = await team.join("bob");
    const [whole, latest] = [await readChat(bob), await readChat(bob, { from: { last: 1 } })];
    await world.eventually(() => expect([whole.error?.code, latest.shown]).toEqual(["client/unexplained-gap", [2]]));
    expect(await refusal(latest.chat.loadEarlier())).toMatch(/^client\/unexplained-gap/);

    const { brokerEpoch = 0n, sequence } = latest.messages[0].record;
    await team.admin.state.change(({ expiry }) =>
      Object.assign(expiry, { acceptedFloor: placeKey(brokerEpoch, sequence) }),
    );
    expect(await latest.chat.loadEarlier()).toEqual([]);
    const later = await readChat(await team.join("carol"));
    await world.eventually(() => expect(later).toMatchObject({ shown: [2], skipped: ["gap"] }));
  });

  for (const skewMs of [0, -3 * HOUR_MS, HOUR_MS / 2])
    test(`${kind}: an honest provider whose clock is off by ${skewMs} ms is not accused`, async (world) => {
      const team = await startTeam(world, { class: kind, config });
      await setClock(team, skewMs);
      for (const [number, hours] of [4, 4, 4.1, 4, 30, 1].entries()) {
        await say(team, "alice", number);
        await world.skip(hours * HOUR_MS);
        await using bob = await team.join("bob");
        await world.sleep(120_000);
        await put(bob, `"end ${number}"`);
        const view = await readChat(bob);
        await world.eventually(() => expect(view.error ?? view.shown.at(-1)).toBe(`end ${number}`));
        if (number > 2) expect(view.skipped).toEqual(["gap"]);
      }
      expect((await team.admin.state.load()).expiry.heads).toHaveLength(2);
    });

  for (const authors of [true, false])
    test(`${kind}: a message has the owner's date, ${authors ? "with" : "without"} authors`, async (world) => {
      const team = await startTeam(world, { class: kind, encrypted: true, authors });
      await setClock(team, -7 * HOUR_MS);
      const device = Object.assign(team.device("alice"), { skewMs: 2 * HOUR_MS });
      const alice = await device.open().imports.remuda.connect(team.url);
      const view = await readChat(await team.join("bob"));
      const expectTrueDate = async (client, number: number): Promise<void> => {
        await world.sleep(30_000);
        const atMs = world.clock.now;
        await put(client, `${number}`);
        await world.eventually(() => expect(view.shown.at(-1)).toBe(number));
        expect(Math.abs(Number(view.messages.at(-1).createdAt) - atMs)).toBeLessThan(1_000);
      };
      await expectTrueDate(alice, 0);
      device.skewMs = 0;
      await expectTrueDate(alice, 1);
      await expectTrueDate(await team.admin.connect(), 2);
    });
}
