/** The README's first page, as written, on `remuda dev`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

test("the README's page verifies what two browsers send", { tag: "@quick" }, async ({ browser, programs, watch }) => {
  const [, html] = /^```html\n(.*?)^```/ms.exec(readFileSync(join(ROOT, "README.md"), "utf8"));
  writeFileSync(join(programs.folder, "index.html"), html);
  const { url } = await programs.dev();
  const logs = [];
  for (let count = 0; count < 2; count++) {
    const context = await programs.own(browser.newContext());
    watch(context);
    const page = await context.newPage();
    await page.goto(url);
    await page.getByRole("button").click();
    logs.push(page.locator("#log"));
    await expect(logs.at(-1)).toContainText("Verified: Hello");
  }
  for (const log of logs) await expect(log).toHaveText(/^(Verified: Hello at .+\s*){2}$/);
});
