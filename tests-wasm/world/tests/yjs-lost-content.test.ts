/** A document is not called saved while a restored provider lacks part of it. */
import { type MemberOptions, READ_ONLY, startDemoTeam } from "../support/demo-members.js";
import { outcome } from "../support/demo-user.js";
import { SLOW_BATCHES } from "../support/document-records.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** A member has read "old" and `later`. The provider then returns to a backup of "old" without a snapshot. */
async function restore(world: World, later: string, options?: MemberOptions) {
  const { join, provider } = startDemoTeam(world, ...SLOW_BATCHES);
  const [author, member] = [join(), join(options)];
  await author.open().type("old").whenDurable();
  const backup = provider.folder.copy();
  await author.page.type(later).whenArchived();
  await author.tab.close();
  await member.sync();
  await world.sleep(3_000);
  member.page.disconnect();
  provider.restart(backup);
  await world.sleep(3_000);
  member.page.connect();
  if (later) await world.eventually(() => expect(member.errors).toContain("client/stream-rolled-back"));
  return member;
}

test("lost content is pending until the stream has it again", async (world) => {
  const { page } = await restore(world, " lost");
  expect([page.synced, page.archived, page.pendingDurable, page.assurance]).toEqual([false, false, 1, "none"]);
  expect([page.historyError?.code, page.text]).toEqual(["client/stream-rolled-back", "old lost"]);
  await page.whenArchived();
  expect([page.synced, page.archived, page.pendingDurable, page.historyError]).toEqual([true, true, 0, null]);
});

test("a viewer keeps lost content across a reload, and is synced only after accepting the loss", async (world) => {
  const member = await restore(world, " lost", READ_ONLY);
  await member.page.whenStored();
  expect(await member.reopen()).toBe("old lost");
  const { page } = member;
  expect([await outcome(page.whenDurable()), page.synced]).toEqual(["provider/verb-denied", false]);
  page.acceptGap();
  await world.eventually(() => expect([page.synced, page.assurance, page.text]).toEqual([true, "none", "old lost"]));
});

test("a snapshot that the backup lacks is published again", async (world) => {
  const member = await restore(world, "");
  expect(await member.snapshot()).toBeNull();
  await world.eventually(() => expect(member.page.archived).toBe(true));
  expect(await member.snapshot()).not.toBeNull();
});
