/** Recovery after a restore or a lost provider, and moving one document. */

import { rmSync } from "node:fs";
import type { Device } from "../support/device.js";
import { Folder } from "../support/folder.js";
import { startOwned } from "../support/owner.js";
import { follow, openDocument, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** A new tab of a device. */
async function openTab(device: Device) {
  const tab = device.open();
  const [client, failures] = [await tab.imports.remuda.connect("/access"), []];
  client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  async function write(name: string, text: string, until = "whenDurable"): Promise<void> {
    const page = openDocument(tab.imports, client, name);
    await page.whenLoaded;
    await page.type(text)[until]();
  }
  return { client, failures, write, close: () => tab.close() };
}

test("a browser that missed two recoveries returns its text, but only for the owner's signature", async (world) => {
  const team = await startOwned(world);
  const { createStream, recoverStream } = team.server.imports.admin;
  const alice = team.device("alice");
  const before = await openTab(alice);
  await before.write("plan", "only in this browser");
  await before.close();
  team.provider.restart(new Folder());
  const options = { ...team.owner, confirm: () => true };
  expect(await refusal(recoverStream(options))).toMatch(/^admin\/stream-lost.*--lost/);
  expect(await refusal(createStream(team.owner))).toMatch(/^admin\/stream-lost/);
  expect(await recoverStream({ ...options, lost: true })).toMatchObject({ members: ["alice"], documents: 0 });
  team.admin = await createStream(team.owner);
  await recoverStream(options);

  const unwrap = world.network.wrap(team.url, (server) => ({
    async fetch(request, from) {
      const json = await (await server.fetch(request, from)).json();
      if (from === alice.link) json.redirection.issuedAtMs += 1;
      return Response.json(json);
    },
  }));
  const misled = await openTab(alice);
  await misled.write("plan", "", "whenArchived");
  expect(await team.newcomerText()).toBe("");
  await misled.close();
  unwrap();
  await (await openTab(alice)).write("plan", "");
  await world.eventually(async () => expect(await team.newcomerText()).toBe("only in this browser"));

  rmSync(team.owner.state, { recursive: true });
  team.admin = await createStream(team.owner);
  expect(await refusal(team.join("anybody"))).toMatch(/admin\/stream-closed/);
});

test("a provider that lost a removal admits nobody, and its recovery resumes after every failed write", async (world) => {
  const team = await startOwned(world, { class: "standard" });
  const { openStream, recoverStream } = team.server.imports.admin;
  const rows = new Map<string, string>();
  const owner = { ...team.owner, state: rows };
  team.admin = await openStream(owner);
  const alice = await team.join("alice");
  await put(alice, "kept");
  await alice.close();
  const backup = team.provider.folder.copy();
  await team.admin.removeMember("bob", { force: true });
  team.provider.restart(backup);
  expect(await refusal(team.join("alice"))).toMatch(/admin\/rolled-back/);

  let failures = 0;
  for (; ; failures++) {
    let writes = 0;
    const set = (key: string, value: string) =>
      writes++ < failures ? rows.set(key, value) : Promise.reject(new Error("no space"));
    const outcome = await refusal(
      recoverStream({ ...owner, state: { get: (key) => rows.get(key), set }, confirm: () => true }),
    );
    if (outcome === "accepted") break;
    expect(outcome).toMatch(/^admin\/state.*no space/);
  }
  expect([failures > 3, (await team.run("stream usage")).json.length]).toEqual([true, 2]);
  const { texts } = follow(await team.join("alice"));
  await world.eventually(() => expect(texts).toEqual(["kept"]));
  expect(await refusal(team.join("bob"))).toMatch(/removed/);
  await team.admin.removeMember("alice");
  expect(await (await openStream(owner)).members()).toMatchObject([{ isRemoved: true }, { isRemoved: true }]);
});

test("one document moves with its last edit, and the move resumes", async (world) => {
  const team = await startOwned(world, { encrypted: true });
  const { createStream, moveDocument } = team.server.imports.admin;
  const other = await createStream({ ...team.owner, name: "private", encrypted: true });
  const page = (await team.load(await team.join("author"))).type("x".repeat(70_000));
  await page.whenArchived();
  const [from, to] = await Promise.all([team.admin, other].map((stream) => stream.connect()));
  const move = { from, to, document: "plan", as: "secret" };
  expect(await refusal(moveDocument({ ...move, document: "Plan" }))).toMatch(/^admin\/no-document/);
  expect(await refusal(moveDocument({ ...move, redirect: () => Promise.reject(new Error("crash")) }))).toBe("crash");
  await moveDocument({ ...move, redirect: () => page.type(" last").whenDurable() });
  await moveDocument(move);
  const moved = page.text;
  expect(await refusal(page.type(" too late").whenDurable())).toMatch(/^provider\/lane-closed/);
  team.admin = other;
  expect([moved.endsWith(" last"), (await team.newcomerText("secret")) === moved]).toEqual([true, true]);
});
