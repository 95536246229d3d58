/** The steps that the owner takes once for a stream of release 0.7.0 or earlier. */
import type { StreamAdmin } from "remuda/admin";
import { DAY_MS, FOREVER, settingsOf, startSite } from "../support/default-site.js";
import { expiring, PLAIN } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP } from "../support/world.js";

type Site = ReturnType<typeof startSite>;

const retentionOf = async (stream: StreamAdmin) => (await settingsOf(stream)).retentionMs;

/** A stream as that release created it without options. */
async function createOld(site: Site, name: string, kind = {}): Promise<StreamAdmin> {
  const stream = await site.serve(name, expiring({ ...PLAIN, ...kind }));
  await stream.state.change((state) => {
    delete state.isUpgraded;
    state.declared.config = {};
  });
  return stream;
}

for (const kind of ["fast", "standard"] as const)
  test(`a ${kind} stream whose retention nobody has set keeps its records, and gets no authors`, async (world) => {
    const site = startSite(world);
    await createOld(site, "team", { class: kind });
    await site.say("alice", "Friday's plan");
    expect(await settingsOf(await site.serve("team"))).toEqual({ class: kind, ...PLAIN, retentionMs: FOREVER });
    await world.skip(9 * DAY_MS);
    await site.say("alice", "later");
    await world.sleep(120_000);
    expect(await site.read()).toEqual(["null: Friday's plan", "null: later"]);
  });

test("a retention that somebody has set stays, even if it is the earlier default", async (world) => {
  const site = startSite(world);
  await (await createOld(site, "configured")).configure({ retentionMs: DAY_MS });
  await (await createOld(site, "declared")).state.change(({ declared }) => {
    declared.config.retentionMs = DAY_MS;
  });
  await createOld(site, "deployed");
  const streams = [
    await site.create("configured"),
    await site.admin.openStream({ ...site.owner, name: "declared" }),
    await site.create("deployed", { config: { retentionMs: DAY_MS } }),
    await site.create("deployed"),
  ];
  for (const stream of streams) expect(await retentionOf(stream)).toBe(DAY_MS);
});

test("a dry run changes nothing, and a recovery's successor gets the upgrade", async (world) => {
  const site = startSite(world);
  const stream = await createOld(site, "team");
  await site.admin.recoverStream({ ...site.owner, name: "team", dryRun: true });
  expect(await retentionOf(stream)).toBe(DAY_MS);
  await site.admin.recoverStream({ ...site.owner, name: "team", confirm: () => true });
  expect(await retentionOf(await site.admin.openStream({ ...site.owner, name: "team" }))).toBe(FOREVER);
});

test("a stream set upgrades its idle tenants when it starts", async (world) => {
  const site = startSite(world);
  const tenants: StreamAdmin[] = [];
  for (const name of ["acme", "globex", "initech", "closed"]) tenants.push(await createOld(site, name));
  await tenants.pop().closeStream();
  const summary = await tenants[0].owner.directory.summary();
  await summary.change((stored) => delete stored.isMigrated);
  site.admin.streamSet(site.owner);
  await world.eventually(async () => {
    expect(await Promise.all(tenants.map(retentionOf))).toEqual([FOREVER, FOREVER, FOREVER]);
    expect(await summary.load()).not.toHaveProperty("hasTenantsToUpgrade");
  });
});

test("snapshots need stamps from the first opening on, which costs one revocation and no unsent work", async (world) => {
  const site = startSite(world);
  const old = await createOld(site, "team", { encrypted: true, authors: true });
  await old.state.change(({ authors }) => delete authors.format2After);
  const { imports, link } = world.process("laptop");
  const chat = await (await imports.remuda.connect(APP, { token: "alice" })).messages("chat");
  await (await chat.append("before")).durable;
  link.cut();
  const unsent = await chat.append("unsent");

  await site.serve("team");
  const stream = await site.serve("team");
  expect((await stream.read()).stream).toMatchObject({ authorizationGeneration: 2n, encryptionGeneration: 0n });
  expect((await stream.state.load()).authors).toMatchObject({ format2After: 1, revocations: [{ generation: 2 }] });
  link.restore();
  await unsent.durable;
  expect(await site.read()).toEqual(["alice: before", "alice: unsent"]);
});

test("the shares of removed members are freed once, without voiding a grant", async (world) => {
  const site = startSite(world);
  const old = await createOld(site, "team");
  await old.removeMember("mallory", { force: true });
  const [{ stream }, start] = [await old.read(), world.network.requests.length];
  await site.serve("team");
  await site.serve("team");
  expect(world.network.requests.slice(start).filter(({ line }) => line.includes("removed-members"))).toHaveLength(1);
  expect((await old.read()).stream.authorizationGeneration).toBe(stream.authorizationGeneration);
});
