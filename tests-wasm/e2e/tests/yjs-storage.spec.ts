/** Edits survive the unloading of a real page. */
import { test } from "../support/team.js";
import { expect } from "../support/test.js";

test.use({ isOnDisk: true });

test("a burst of edits survives a reload in the same task, also before the connection is there", async ({
  startTeam,
}) => {
  const author = await (await startTeam()).join();
  await author.sync();
  await author.offline();
  const typeAndReload = async (): Promise<void> => {
    if (!team.provider) team.open();
    for (let key = 0; key < 300; key++) await team.text.insert(0, "x");
    location.reload();
  };
  for (let round = 0; round < 2; round++)
    await Promise.all([author.page.waitForEvent("load"), Promise.allSettled([author.run(typeAndReload)])]);
  expect(await author.reload()).toHaveLength(600);
});
