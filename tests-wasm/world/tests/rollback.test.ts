/** Clients that have seen more than a restored provider holds, before anybody has run a recovery. */
import type { Remuda } from "remuda";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";

const GROUP = { lane: "jobs", group: "workers" };

/** Backs up the provider and the owner's state, and returns the function that restores both. */
async function backUp(team: Team) {
  await team.provider.stop();
  const [folder, rows] = [team.provider.folder.copy(), new Map(team.owner.state.rows)];
  team.provider.start();
  return async () => {
    team.provider.restart(folder);
    team.owner.state.rows = new Map(rows);
    team.admin = await team.server.imports.admin.openStream(team.owner);
  };
}

function failuresOf(client: Remuda): string[] {
  const codes = [];
  client.addEventListener("failure", ({ detail }) => codes.push(detail.failure.code));
  return codes;
}

test("no client writes under a key that a removal had replaced", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  await put(await team.join("eve"), "hello");
  const restore = await backUp(team);
  await team.admin.removeMember("eve");
  const [open, device] = [await team.join("alice"), team.device("bob")];
  const tab = device.open();
  await tab.imports.remuda.connect("/access");
  await tab.close();
  const codes = failuresOf(open);

  await restore();
  await open.append({ lane: "chat", payload: "secret" });
  const reloaded = await device.open().imports.remuda.connect("/access");
  const failures = failuresOf(reloaded);
  await reloaded.append({ lane: "chat", payload: "secret" });
  for (const seen of [codes, failures])
    await world.eventually(() => expect(seen).toContain("client/stream-rolled-back"));
  const eve = await team.join("eve");
  expect((await put(eve, "next")).sequence, "only a lane and one record precede it").toBe(2n);
});

test("a worker whose jobs the provider has lost ends with the cause", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  team.rights.bot = { verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "GROUP_ADMIN", "LANE_ADMIN"] };
  const bot = await team.join("bot");
  await bot.createGroup(GROUP);
  const restore = await backUp(team);
  let acknowledged = 0;
  const consuming = refusal(bot.consume(GROUP, (delivery) => delivery.ack().then(() => acknowledged++)));
  for (const job of ["one", "two"]) await put(bot, job, "jobs");
  await world.eventually(() => expect(acknowledged).toBe(2));
  await restore();
  expect(await consuming).toMatch(/^provider\/cursor-too-old.*restored/);
});

test("a reader that has seen more restarts than the backup is told, instead of missing the next messages", async (world) => {
  const team = await startTeam(world, { class: "fast" });
  const device = team.device("alice");
  const read = async (tab) =>
    (await tab.imports.remuda.connect("/access")).subscribe({ lanes: ["chat"], from: "start" });
  await put(await team.join("bob"), "hello");
  const restore = await backUp(team);
  const tab = device.open();
  const subscription = await read(tab);
  for (let restarts = 0; restarts < 3; restarts++) {
    team.provider.restart();
    await world.sleep(20_000);
    await subscription.caughtUp();
  }
  await tab.close();

  await restore();
  await put(await team.join("carol"), "after the restore");
  const drain = async () => {
    for await (const _ of await read(device.open()));
  };
  expect(await refusal(drain())).toMatch(/^(verify\/checkpoint-predecessor|provider\/not-checkpoint-boundary)/);
});
