/** One tab's token or callback has stopped working, while another tab's works. */
import { demo, outcome, startDemo } from "../support/demo-user.js";
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function startTabs(world: World) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = world.device();
  const tokens = { leader: (): string => "alice", follower: (): string => "alice" };
  const leader = await device.open().imports.remuda.connect("/access", { token: () => tokens.leader() });
  const { imports } = device.open();
  const follower = await imports.remuda.connect("/access", { token: () => tokens.follower() });
  await put(follower, "before");
  const soon = (call: Promise<unknown>): Promise<string> =>
    Promise.race([outcome(call), world.sleep(5_000).then(() => "waits")]);
  return { team, tokens, leader, follower, imports, soon };
}

const STALE_TOKENS: Record<string, () => string> = {
  "is refused": () => null,
  "function throws": () => {
    throw new Error("The refresh token has expired.");
  },
};

for (const [fault, token] of Object.entries(STALE_TOKENS))
  test(`a follower whose token ${fault} reaches the endpoint through the leader`, async (world) => {
    const { team, tokens, leader, follower, imports, soon } = await startTabs(world);
    tokens.follower = token;
    await put(await team.join("bob"), "from a new author");
    expect(await soon(imports.inspect.exportEntries(follower, { lanes: ["chat"], write: () => {} }))).toBe("ok");
    await team.admin.removeMember("bob");
    expect(await soon(imports.files.putFile(follower, "text", { lane: "chat" }))).toBe("ok");
    team.rights.alice = { role: "viewer" };
    expect(await soon(follower.renew())).toBe("ok");
    expect((await follower.access()).role).toBe("viewer");
    await world.eventually(async () => expect((await leader.access()).role).toBe("viewer"));
  });

test("a follower gets no renewal from a leader whose token is refused or names another user", async (world) => {
  const { tokens, leader, follower, soon } = await startTabs(world);
  tokens.leader = tokens.follower = () => null;
  expect(await soon(follower.renew())).toBe("waits");
  tokens.leader = () => "bob";
  expect(await soon(follower.renew())).toBe("waits");
  expect(leader.status.halted?.code).toBe("client/user-changed");
});

test("a leader whose `renewGrant` hangs gives way", async (world) => {
  const { provider, open } = startDemo(world);
  const device = world.device();
  const stuck = await open(device.open(), { renewGrant: () => new Promise(() => {}) });
  const tab = device.open();
  const holderKey = Buffer.from((await tab.imports.remuda.holderKey("default")).publicKey).toString("hex");
  const renewGrant = async (): Promise<Uint8Array> =>
    Uint8Array.from(Buffer.from((await demo(provider, "grant", { holderKey })).grant, "hex"));
  const working = await open(tab, { renewGrant });
  await working.put("before");
  await world.skip(30 * 3_600_000);
  await world.sleep(40_000);
  expect([stuck.client.role, working.client.role]).toEqual(["follower", "owner"]);
  await stuck.put("after");
});

for (const kind of ["key", "function"])
  test(`a leader whose signer hangs gives way to a tab with a ${kind}`, async (world) => {
    const { open } = startDemo(world);
    const device = world.device();
    const stuck = await open(device.open(), { signer: () => new Promise(() => {}) });
    const tab = device.open();
    const { privateKey } = await tab.imports.remuda.holderKey("default");
    const sign = async (digest) =>
      new Uint8Array(await tab.realm.scope.crypto.subtle.sign("Ed25519", privateKey, digest));
    const working = await open(tab, { signer: kind === "key" ? privateKey : sign });
    await world.sleep(40_000);
    expect([stuck.client.role, working.client.role]).toEqual(["follower", "owner"]);
    await stuck.put("after");
  });

test("a sign-in that was renewed does not explain a later stall", async (world) => {
  await startTeam(world, { encrypted: true, authors: true });
  const device = world.device();
  let token = "alice";
  const { imports } = device.open();
  const client = await imports.remuda.connect("/access", { token: () => token });
  const page = openDocument(imports, client);
  await page.type("Before.").whenDurable();
  token = null;
  const renewing = client.renew();
  await world.sleep(1_000);
  token = "alice";
  await renewing;
  device.link.cut();
  page.type(" After.");
  await world.sleep(10_000);
  expect(page.error.code).toMatch(/^transport\//);
});
