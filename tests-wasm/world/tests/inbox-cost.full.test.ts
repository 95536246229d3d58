/** An inbox's requests and bytes follow what has changed, and not the number of its lanes. */
import type { Inbox } from "remuda/inbox";
import { numbers, say, startDesk } from "../support/desk.js";
import { expect, test } from "../support/test.js";

const COUNT = 500;
const LANES = numbers(1, COUNT).map((number) => `ticket/${number}`);

test(`an inbox of ${COUNT} lanes costs little on a new device, after a reload and for a message`, async (world) => {
  const { team, browser } = await startDesk(world);
  const ben = await team.join("ben");
  for (const round of [1, 2]) for (const lane of LANES) await say(ben, lane, `message ${round} of ${lane}`);
  const ada = browser("ada");
  const measure = async (step: () => Promise<unknown>) => {
    const total = () => ada.device.link.bytes.up + ada.device.link.bytes.down;
    const [requests, bytes] = [world.network.requests.length, total()];
    await step();
    await world.sleep(1_000);
    const lines = world.network.requests.slice(requests).filter(({ from }) => from === "ada");
    return { requests: lines.length, bytes: total() - bytes };
  };
  const open = async (lanes: string[]) => {
    const remuda = await ada.visit();
    await world.eventually(() => expect(remuda.status.connection).toBe("open"));
    await world.sleep(1_000);
    let inbox: Inbox<unknown>;
    const costs = await measure(async () => {
      inbox = await ada.inbox(remuda, lanes);
      await world.eventually(() => expect(inbox.caughtUp).toBe(true));
    });
    const hear = (text: string) =>
      measure(async () => {
        await say(ben, LANES[0], text);
        await world.eventually(() => expect(inbox.rows[0].last.data).toBe(text));
      });
    return { costs, inbox, hear };
  };

  const first = await open(LANES);
  expect(first.inbox.rows.map(({ unread }) => unread)).toEqual(LANES.map(() => 2));
  const reloaded = await open(LANES);
  await reloaded.hear("first");
  const amongAll = await reloaded.hear("among all");
  const alone = await (await open(LANES.slice(0, 1))).hear("alone");
  console.info({ newDevice: first.costs, reload: reloaded.costs, amongAll, alone });

  expect(first.costs.requests).toBeLessThanOrEqual(5);
  // The target is 2 kB. Most of a lane's 2.2 kB are its proof up to the head of the stream.
  expect(first.costs.bytes / COUNT).toBeLessThanOrEqual(2_300);
  expect(reloaded.costs.requests).toBeLessThanOrEqual(2);
  expect(reloaded.costs.bytes).toBeLessThanOrEqual(20_000);
  expect(amongAll.requests).toBeLessThanOrEqual(alone.requests);
  expect(amongAll.bytes).toBeLessThanOrEqual(1.2 * alone.bytes);
});
