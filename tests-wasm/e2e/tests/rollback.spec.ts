/** Clients that have seen more than a restored provider holds, before anybody has run a recovery. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { openStream } from "remuda/admin";
import { put, refusal, startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";

const GROUP = { lane: "jobs", group: "workers" };

/** Backs up the provider and the owner's state, and returns the function that restores both. */
async function backUp(programs: Programs, team: Awaited<ReturnType<typeof startHosted>>) {
  async function copy(from: string, to: string): Promise<void> {
    await team.host.end("SIGTERM");
    for (const name of ["data", "state"]) {
      rmSync(join(programs.folder, name + to), { recursive: true, force: true });
      cpSync(join(programs.folder, name + from), join(programs.folder, name + to), { recursive: true });
    }
    await team.host.start();
    team.admin = await openStream(team.owner);
  }
  await copy("", ".backup");
  return () => copy(".backup", "");
}

test("no client writes under a key that a removal had replaced", async ({ context, programs }) => {
  const team = await startHosted(programs, { class: "standard", encrypted: true });
  await put(await team.join("eve"), "hello");
  const restore = await backUp(programs, team);
  await team.admin.removeMember("eve");
  const [open, page] = [await team.join("alice"), await context.newPage()];
  await context.addCookies([{ name: "user", value: "bob", url: team.url }]);
  const load = async () => {
    await page.goto(`${team.url}/app.html`);
    await page.evaluate(async () => {
      window.client = await app.remuda.connect("/access");
      window.failures = [];
      client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
    });
  };
  await load();
  await page.goto("about:blank");
  const codes = [];
  open.addEventListener("failure", ({ detail }) => codes.push(detail.failure.code));

  await restore();
  await open.append({ lane: "chat", payload: "secret" });
  await load();
  await page.evaluate(async () => void (await client.append({ lane: "chat", payload: "secret" })));
  await expect.poll(() => codes).toContain("client/stream-rolled-back");
  await expect.poll(() => page.evaluate(() => failures)).toContain("client/stream-rolled-back");
  const eve = await team.join("eve");
  expect((await put(eve, "next")).sequence, "only a lane and one record precede it").toBe(2n);
});

test("a worker whose jobs the provider has lost ends with the cause", async ({ programs }) => {
  const team = await startHosted(programs, { class: "standard" });
  team.rights.bot = { verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "GROUP_ADMIN", "LANE_ADMIN"] };
  const bot = await team.join("bot");
  await bot.createGroup(GROUP);
  const restore = await backUp(programs, team);
  let acknowledged = 0;
  const consuming = refusal(bot.consume(GROUP, (delivery) => delivery.ack().then(() => acknowledged++)));
  for (const job of ["one", "two"]) await put(bot, job, "jobs");
  await expect.poll(() => acknowledged).toBe(2);
  await restore();
  expect(await consuming).toMatch(/^provider\/cursor-too-old.*restored/);
});
