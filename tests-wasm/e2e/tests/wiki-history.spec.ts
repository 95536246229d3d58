/** The dialog of a page's history. */
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

test("a version's preview has room, and its text can be selected", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rules", "");
  await ada.paste({ "text/html": "<p>We meet on Monday, and each of us reports.</p>".repeat(40) });
  await ada.verified();
  await ada.page.reload();
  await ada.connected();
  await ada.write("Later.");
  await ada.menu("history");
  const { mouse } = ada.page;
  const preview = ada.part("version-preview");
  const dialog = await ada.part("history-dialog").boundingBox();
  const line = await preview.locator("p").first().boundingBox();
  for (const x of [dialog.x + 5, dialog.x - 10]) {
    await preview.click();
    await mouse.move(line.x + 150, line.y + 10);
    await mouse.down();
    await mouse.move(x, line.y + 10, { steps: 5 });
    await mouse.up();
    await expect(preview).toBeVisible();
    expect(await ada.page.evaluate(() => String(getSelection()))).toContain("We meet");
  }
  await look(ada.page, "history");
  for (const width of [390, 1280]) {
    await ada.page.setViewportSize({ width, height: 800 });
    expect((await preview.boundingBox()).height).toBeGreaterThan(400);
    await expect(ada.page.getByRole("button", { name: "Restore this version" })).toBeInViewport();
  }
  await mouse.click(5, 400);
  await expect(preview).toHaveCount(0);
});

test("versions that were saved offline are listed in order of time", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rules", "Start.");
  const ben = await team.join("Ben", await ada.invite());
  await ben.sees("Start.");
  await ada.verified();
  for (const member of [ada, ben]) await member.context.setOffline(true);
  const startMs = Date.now();
  // Each edit saves a version, with the time of that member's edit before.
  for (const [index, member] of [ada, ben, ada, ben, ada, ben].entries()) {
    await member.page.clock.setFixedTime(startMs + (index + 1) * 360_000);
    await member.write(`Edit ${index}`);
  }
  for (const member of [ada, ben]) {
    await member.page.clock.setSystemTime(Date.now());
    await member.context.setOffline(false);
  }
  await ada.sees("Edit 5");
  await ada.menu("history");
  const labels = await ada.part("versions").locator("option").allTextContents();
  const times = labels.map((it) => Date.parse(/^\d+\. ([^·]*)/.exec(it)[1].replace(/\s/g, " "))).filter(Boolean);
  expect(new Set(times).size).toBeGreaterThan(3);
  expect(times).toEqual([...times].sort((left, right) => right - left));
});
