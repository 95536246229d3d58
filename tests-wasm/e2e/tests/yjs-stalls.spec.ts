import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

test("a page on an origin that the provider refuses says so", async ({ programs, page }) => {
  const team = await startHosted(programs);
  const origin = team.url.replace("127.0.0.1", "localhost");
  await page.goto(`${origin}/editors.html?editor=status`);
  await expect(page.locator("main")).toContainText(new RegExp(`client/origin-refused.*--origin.*${origin}`));
});
