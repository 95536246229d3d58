/** One tab holds the connection for the others, also when the messages between them are lost. */
import { demo, outcome, STANDARD, startDemo, textOf } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const ADMIN = { grant: { verbs: ["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"] } };
const NO_LANE = "11".repeat(32);

async function openTabs(world: World, count: number, options: object = ADMIN, flags: string[] = []) {
  const [{ provider, open }, device] = [startDemo(world, ...flags), world.device()];
  const add = async (tab = device.open()) => ({ ...(await open(tab, options)), tab });
  const tabs = [await add()];
  await tabs[0].connected();
  while (tabs.length < count) tabs.push(await add());
  await tabs.at(-1).connected();
  return { provider, device, tabs, add };
}

test("a leader that lives stays, and a crashed one has exactly one successor with every subscription", async (world) => {
  const { tabs } = await openTabs(world, 4);
  const roles = (): string[] => tabs.map(({ client }) => client.role);
  const [reader, events] = [await tabs[3].follow([1]).live(), []];
  tabs[2].client.addEventListener("role", ({ detail }) => events.push(detail));
  await world.sleep(30_000);
  expect(roles()).toEqual(["owner", "follower", "follower", "follower"]);
  await tabs[1].client.close();
  tabs[0].tab.crash();
  await tabs[2].put("text", 1).then(() => reader.sees("text"));
  expect([roles().slice(1), events]).toEqual([["follower", "owner", "follower"], ["owner"]]);
});

test("a leader broadcasts its events only once it has a follower, even one whose greeting was lost", async (world) => {
  const { tabs, device, add } = await openTabs(world, 1);
  const heard = new Set<string>();
  device.channels.loses = ({ type }) => heard.add(type) && type === "hello";
  await tabs[0].put("text");
  await world.sleep(2_000);
  expect([...heard]).toEqual(["alive"]);
  const follower = await add();
  device.channels.loses = null;
  await follower.connected();
});

test("a subscription is open while any living tab wants it", async (world) => {
  const [leader, follower] = (await openTabs(world, 2)).tabs;
  const openCount = (): Promise<number> => world.sleep(1_000).then(() => leader.client.status.subscriptions.length);
  const [own, other] = [await leader.follow().live(), await follower.follow().live()];
  await own.stop();
  expect(await openCount()).toBe(1);
  await other.stop();
  follower.follow();
  expect(await openCount()).toBe(1);
  follower.tab.crash();
  expect(await openCount()).toBe(0);
});

test("a follower gets painted records, and every tab gets the events of its appends", async (world) => {
  const { tabs } = await openTabs(world, 2);
  const states = tabs.map(({ client }) => {
    const seen: string[] = [];
    client.addEventListener("append", ({ detail }) => seen.push(detail.state));
    return seen;
  });
  const painted = tabs[1].client.tail({ lanes: [tabs[1].lane(0)] }).next();
  await world.sleep(1_000);
  await tabs[1].put("text");
  await world.sleep(10);
  expect(textOf((await painted).value.payload)).toBe("text");
  for (const seen of states) expect(seen.slice(-2)).toEqual(["provisional", "durable"]);
});

test("a follower that hears nothing finds items and outcomes in the database, and reminds the leader", async (world) => {
  const { tabs, device } = await openTabs(world, 2);
  const [leader, follower] = tabs;
  const reader = await follower.follow().live();
  device.channels.loses = ({ type }) => type !== "alive";
  const kept = await follower.append("text");
  const refused = await follower.client.append({ lane: NO_LANE, payload: "refused" });
  await world.sleep(1_000);
  device.channels.loses = ({ type, message }) => type !== "alive" && message?.type !== "enqueued";
  expect([await outcome(kept.durable), await outcome(refused.durable)]).toEqual(["ok", "provider/lane-not-found"]);
  await reader.sees("text");

  const forgotten = await follower.client.append({ lane: NO_LANE, payload: "forgotten" });
  follower.tab.realm.pause();
  await world.sleep(1_000);
  await leader.client.dismiss(forgotten.entry);
  await world.sleep(1_000);
  follower.tab.realm.resume();
  expect(await outcome(forgotten.durable)).toBe("client/outcome-forgotten");
  device.channels.loses = null;
  await follower.client.dismiss(refused.entry);
  await world.eventually(async () => expect((await follower.outbox()).map(({ state }) => state)).toEqual(["durable"]));
});

test("the next leader finds the outcome that the last one stored and did not announce", async (world) => {
  const { tabs, device } = await openTabs(world, 2);
  const ticket = await tabs[1].append("text");
  device.channels.loses = () => true;
  tabs[0].client.addEventListener("append", ({ detail }) => detail.state === "durable" && tabs[0].tab.crash());
  expect((await ticket.durable).durable).toBe(true);
});

test("a follower's request is answered with the leader's result, or given back if no leader takes it", async (world) => {
  const { tabs, device } = await openTabs(world, 2);
  const { client } = tabs[1];
  expect((await client.closeLane((await client.createLane()).lane)).status).toBe("closed");
  expect(await outcome(client.closeLane(NO_LANE))).toBe("provider/lane-not-found");
  device.channels.loses = ({ type }) => type === "call";
  await expect(client.createLane()).rejects.toMatchObject({ code: "client/owner-unreachable", remedy: "retry" });
});

test("the next leader makes only the requests that the last one had not taken", async (world) => {
  const { tabs, device } = await openTabs(world, 2);
  device.link.stall(5_000);
  const taken = outcome(tabs[1].client.createLane());
  await world.sleep(100);
  device.channels.loses = ({ type }) => type === "call";
  const untaken = outcome(tabs[1].client.createLane());
  await world.sleep(100);
  tabs[0].tab.crash();
  expect([await taken, await untaken]).toEqual(["client/owner-lost", "ok"]);
});

test("a follower publishes key batches across a revocation, and every tab gets the keys", async (world) => {
  const { tabs, provider } = await openTabs(world, 2, { isMember: true }, [...STANDARD, "--encrypted"]);
  const reader = tabs[1].follow();
  await tabs[1].publishKey(0);
  await tabs[1].put("text").then(() => reader.sees("text"));
  await demo(provider, "control/chain", { operation: "bump-authorization" });
  await world.skip(2 * 3_600_000);
  await world.sleep(30_000);
  await tabs[1].publishKey(1);
  for (const { keyEvents } of tabs) await world.eventually(() => expect(keyEvents).toEqual(["opened 0", "opened 1"]));
});
