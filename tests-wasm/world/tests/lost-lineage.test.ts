/** The documents of a tenant whose state is lost, with and without the provider's copy of its predecessors. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../support/command.js";
import { startPortal } from "../support/portal.js";
import { MemoryState, openDocument, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const UNKNOWN = /admin\/state-stale.*--document NAME.*--moved-from ID/;
const name = "acme";

/** Release 0.6.0 stored no copy. A provider that refuses copies until the state is lost stands for it. */
function startSite(world: World, kind: object, { storesCopies = false } = {}) {
  const portal = startPortal(world, kind);
  const { admin, owner } = portal;
  const state = owner.state as MemoryState;
  const copies = { areRefused: !storesCopies };
  const next = world.provider().url;
  for (const node of [owner.node, next])
    world.network.wrap(node, (server) => ({
      fetch: async (request, from) =>
        copies.areRefused && request.url.endsWith("/certificates")
          ? new Response(null, { status: 404 })
          : server.fetch(request, from),
    }));
  const open = () => admin.openStream({ ...owner, name });
  return Object.assign(portal, {
    copies,
    open,
    confirm: async (options = {}) => (await open()).confirmMembers(["alice"], options),
    /** Returns the id of the old stream. */
    async migrate(): Promise<string> {
      const from = await open();
      owner.node = next;
      await admin.migrateStream({ from, to: await admin.createStream({ ...owner, name }), redirect() {} });
      return from.streamId;
    },
    loseState(): MemoryState {
      const lost = new MemoryState(state.rows);
      state.rows = new Map();
      copies.areRefused = false;
      portal.streams = admin.streamSet(owner);
      return lost;
    },
    async memberText(): Promise<string> {
      await using client = await portal.join(name);
      const page = openDocument(portal.node.imports, client, "plan");
      await page.whenSynced;
      return page.text;
    },
    command(flags: string) {
      writeFileSync(join(world.folder, ".remuda-keys.json"), JSON.stringify(owner.keys));
      const line = `stream confirm-members acme alice --yes ${flags}`;
      return runCommand(world, line.split(" "), { REMUDA_URL: owner.node, REMUDA_STATE: "other-state" });
    },
  });
}

for (const [encrypted, isRecovered] of [
  [true, true],
  [false, false],
]) {
  const history = isRecovered ? "an encrypted tenant that moved and was recovered" : "a plain tenant that moved";
  test(`${history} opens whole once its old stream is named`, async (world) => {
    const site = startSite(world, { encrypted });
    await site.type(name, "plan", "text");
    const oldId = await site.migrate();
    if (isRecovered) await site.recover(name);
    site.loseState();
    expect(await refusal(site.text(name, "plan"))).toMatch(UNKNOWN);
    for (const movedFrom of [[], ["1".repeat(64)]])
      expect(await refusal(site.confirm({ document: "plan", movedFrom }))).toMatch(/a stored document/);
    for (const _ of [1, 2])
      expect(await site.command(`--document plan --moved-from ${oldId}`)).toMatchObject({ code: 0 });
    // The command has a state of its own, so this one gets the predecessors from the provider.
    await site.confirm();
    expect(await site.memberText()).toBe("text");
    site.loseState();
    expect(await site.text(name, "plan")).toBe("text");
  });
}

test("an old copy of the state brings back the predecessors, once their copy can be read", async (world) => {
  const site = startSite(world, { encrypted: true });
  await site.type(name, "plan", "text");
  await site.migrate();
  await site.admin.openStream({ ...site.owner, name, state: site.loseState() });
  site.copies.areRefused = true;
  expect(await refusal(site.type(name, "plan", "more"))).toMatch(UNKNOWN);
  site.copies.areRefused = false;
  await site.confirm();
  expect(await site.text(name, "plan")).toBe("text");
});

for (const call of ["confirmation", "recovery"])
  test(`a ${call} without the predecessors is refused until they are named`, async (world) => {
    const site = startSite(world, {});
    await site.type(name, "plan", "text");
    const oldId = await site.migrate();
    site.loseState();
    const attempt = () => (call === "recovery" ? site.recover(name, { add: ["alice"] }) : site.confirm());
    expect(await refusal(attempt())).toMatch(UNKNOWN);
    expect(await site.command("--admit-new")).toMatchObject({ code: 3, stderr: expect.stringMatching(UNKNOWN) });
    expect(await refusal(site.confirm({ movedFrom: [oldId] }))).toMatch(/invalid-argument.*document/);
    await site.confirm({ document: "plan", movedFrom: [oldId] });
    await attempt();
    expect(await site.memberText()).toBe("text");
  });

for (const { fact, encrypted, storesCopies, answer } of [
  { fact: "its generations", encrypted: true },
  { fact: "the provider's copy", encrypted: false, storesCopies: true },
  { fact: "a document", encrypted: false, answer: { document: "plan" } },
  { fact: "the operator's word", encrypted: false, answer: { movedFrom: [] } },
]) {
  test(`a tenant that never moved is known by ${fact}`, async (world) => {
    const site = startSite(world, { encrypted }, { storesCopies });
    await site.type(name, "plan", "text");
    await (await site.open()).removeMember("bob", { force: true });
    site.loseState();
    expect(await site.text(name, "plan")).toBe("text");
    if (!answer) expect(await site.text(name, "new")).toBe("");
    await site.confirm(answer);
    expect(await site.memberText()).toBe("text");
  });
}

test("a server's start stores the predecessors of tenants that nobody visits", async (world) => {
  const site = startSite(world, {});
  await site.type(name, "plan", "text");
  await site.migrate();
  site.copies.areRefused = false;
  const start = () =>
    site.requestsOf(() => {
      site.admin.streamSet(site.owner);
      return world.sleep(5_000);
    });
  expect(await start()).not.toEqual([]);
  expect(await start()).toEqual([]);
  site.loseState();
  await site.confirm();
  expect(await site.memberText()).toBe("text");
});

test("a moved tenant without documents needs no predecessors", async (world) => {
  const site = startSite(world, { encrypted: true });
  await site.say(name, "hello");
  await site.migrate();
  site.loseState();
  await site.confirm();
  expect(await site.positions(name, "hello")).toHaveLength(1);
});

test("the copy of the predecessors does not pass for a certificate", async (world) => {
  const site = startSite(world, { authors: true }, { storesCopies: true });
  await site.say(name, "hello");
  await site.migrate();
  const stream = await site.open();
  const { publicKey: holderKey } = await site.server.imports.remuda.generateHolderKey();
  const ask = async (authorIds: string[]) => (await stream.access({ user: "alice", holderKey, authorIds })).authors;
  expect((await ask(["e".repeat(32)])).certificates).toEqual((await ask([])).certificates);
});
