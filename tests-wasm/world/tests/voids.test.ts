/** `onVoid` decides about the appends that a crashed provider had acknowledged. */
import type { ConnectOptions } from "remuda";
import { outcome, startDemo, textOf } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function start(world: World, decide: ConnectOptions["onVoid"]) {
  const { provider, open } = startDemo(world, "--batch-ms", "1000");
  const asked: string[][] = [];
  const onVoid = (appends) => asked.push(appends.map(({ payload }) => textOf(payload))) && decide(appends);
  const user = await open(world.device().open(), { onVoid });
  await user.follow([0, 1]).live();
  await user.put("durable");
  // A void append holds up the later ones of its lane.
  let lanes = 0;
  const lose = async (...texts: string[]) => {
    const tickets = await Promise.all(texts.map((text) => user.append(text, lanes++)));
    await Promise.all(tickets.map(({ provisional }) => provisional));
    provider.restart();
    return tickets;
  };
  return { ...user, provider, asked, lose };
}

test("void appends are sent again or forgotten, as the application says after each void", async (world) => {
  const { lose, asked, provider, stored } = await start(world, (appends) => appends.slice(0, 1));
  const [first, second] = await lose("first", "second");
  expect(await outcome(second.durable)).toBe("client/outcome-forgotten");
  await world.eventually(() => expect(first.state).toBe("provisional"));
  provider.restart();
  await first.durable;
  expect(asked).toEqual([["first", "second"], ["first"]]);
  await world.eventually(async () => expect(await stored([0, 1])).toEqual(["durable", "first"]));
});

test("the application gets one question at a time, and each append once", async (world) => {
  const answers = [];
  const { lose, asked } = await start(world, () => new Promise((resolve) => answers.push(resolve)));
  for (const text of ["first", "second"]) await lose(text).then(() => world.sleep(10_000));
  expect(asked).toEqual([["first"]]);
  answers[0]([]);
  await world.eventually(() => expect(asked).toEqual([["first"], ["second"]]));
});

test("void appends stay in the outbox when the application throws", async (world) => {
  const { lose, failures, outbox } = await start(world, () => Promise.reject(new Error("not now")));
  await lose("kept");
  await world.eventually(() => expect(failures).toContain("client/unexpected"));
  expect((await outbox()).at(-1)).toMatchObject({ state: "void", text: "kept" });
});
