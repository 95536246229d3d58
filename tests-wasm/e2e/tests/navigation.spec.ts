import { readdirSync } from "node:fs";
import { DEMO_PAGES } from "../support/pages.js";
import { expect, test } from "../support/test.js";

test("the first demo page links to every other page", { tag: "@quick" }, async ({ page, provide }) => {
  await page.goto((await provide({ writer: 0 })).url);
  const links = page.getByRole("navigation").getByRole("link");
  const targets = await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")));
  const others = readdirSync(DEMO_PAGES).filter((name) => name.endsWith(".html") && name !== "index.html");
  expect(targets.sort()).toEqual(others.map((name) => `./${name}`).sort());
});
