/** The device's key is replaced, while a user still has appends that the old key has signed. */
import { BrowserUser } from "../support/browser-user.js";
import { deleteDatabase } from "../support/storage-faults.js";
import { put } from "../support/team.js";
import { expect, test } from "../support/test.js";

const SIGNED = { encrypted: true, authors: true };
const say = ({ remuda }, payload) => remuda.append({ lane: "chat", payload });

/** In release 0.7.0, a colleague's sign-out deleted the shared keys. */
async function visitAsColleague(user) {
  const { device, team } = user;
  device.cookie = team.signIn("bob");
  const { tab } = await user.open();
  await tab.imports.remuda.signOut();
  for (const name of ["remuda-holder-keys", "remuda-member-keys"]) await deleteDatabase(tab, name);
  await tab.close();
  device.cookie = team.signIn("alice");
}

test("readers accept the user's appends and edits after a revocation, in order", async (world) => {
  const user = await BrowserUser.start(world, SIGNED);
  const confirmed = await user.open();
  user.device.setOnline(false);
  await world.sleep(1_000);
  await say(confirmed, "queued");
  await confirmed.page.type(" Offline.").whenStored();
  const unconfirmed = await user.open();
  await say(unconfirmed, "held");
  await say(confirmed, "behind");
  for (const { tab } of [confirmed, unconfirmed]) await tab.close();
  user.device.setOnline(true);
  await visitAsColleague(user);
  await user.team.admin.revokeGrants();
  const { remuda, page } = await user.open({ onDisputed: () => true });
  await put(remuda, "later");
  await page.whenDurable();
  expect(await user.read()).toEqual(["Online. Offline.", "queued", "held", "behind", "later"]);
});

for (const lost of ["up", "down"])
  test(`an append that stalled on the way ${lost} is read once`, async (world) => {
    const user = await BrowserUser.start(world, SIGNED);
    const visit = await user.open();
    await put(visit.remuda, "before");
    user.device.link.stall(5_000, [lost]);
    await say(visit, "unanswered");
    await world.sleep(2_000);
    user.device.setOnline(false);
    await visit.tab.close();
    await world.sleep(5_000);
    user.device.setOnline(true);
    await visitAsColleague(user);
    await user.team.admin.revokeGrants();
    const { tab, remuda } = await user.open();
    await put(remuda, "later");
    expect(await user.read()).toEqual(["Online.", "before", "unanswered", "later"]);
    expect((await tab.imports.remuda.countUnsent()).appends).toBe(0);
  });
