/** A colleague signs in while the access endpoint runs, but fails for lack of the provider. */
import { BrowserUser } from "../support/browser-user.js";
import { outcome } from "../support/demo-user.js";
import { storedText } from "../support/stored-text.js";
import { expect, test } from "../support/test.js";

/** Alice leaves unsent work. The returned function ends the outage. */
async function leaveWorkInOutage(world, user) {
  const { team, device } = user;
  const { tab, remuda, page } = await user.open();
  await page.whenSynced;
  const links = [device.link, team.server.link];
  for (const link of links) link.cut(team.provider.url);
  await remuda.append({ lane: "chat", payload: "unsent" });
  await page.type(" Unsent.").whenStored();
  await tab.close();
  await world.sleep(60_000);
  return () => {
    for (const link of links) link.restore();
  };
}

async function expectAlicesWorkToArrive(user) {
  user.device.cookie = user.team.signIn("alice");
  await (await user.open()).page.whenDurable();
  expect(await user.read()).toEqual(["Online. Unsent.", "unsent"]);
}

for (const unconfirmed of [undefined, "hide"]) {
  test(`he neither sees nor deletes the last user's work, with unconfirmed: ${unconfirmed}`, async (world) => {
    const user = await BrowserUser.start(world);
    const endOutage = await leaveWorkInOutage(world, user);
    user.device.cookie = user.team.signIn("bob");
    const { connect, countUnsent, signOut } = user.device.open().imports.remuda;
    expect(await outcome(connect("/access", { unconfirmed }))).toBe("client/access-unreachable");
    expect(await countUnsent()).toEqual({ appends: 0, documents: 0, files: 0 });
    await signOut();
    endOutage();
    await expectAlicesWorkToArrive(user);
  });
}

test("his page halts if it has started offline with the last user's data", async (world) => {
  const user = await BrowserUser.start(world);
  const endOutage = await leaveWorkInOutage(world, user);
  user.device.cookie = user.team.signIn("bob");
  user.team.portal = 503;
  const { tab, remuda, page } = await user.open();
  user.team.portal = 0;
  await world.eventually(() => expect([remuda.status.halted?.code, page.text]).toEqual(["client/user-changed", ""]));
  await tab.imports.remuda.signOut();
  endOutage();
  await expectAlicesWorkToArrive(user);
});

test("the last user herself still sees her work, and can sign out", async (world) => {
  const user = await BrowserUser.start(world);
  await leaveWorkInOutage(world, user);
  const { tab, page } = await user.open();
  expect(page.text).toBe("Online. Unsent.");
  await tab.imports.remuda.signOut();
  expect(await storedText(tab)).not.toContain("Unsent.");
});
