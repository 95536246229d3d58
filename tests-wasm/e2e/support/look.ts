/** Checks a view with axe in both themes, and saves its pictures at desktop and phone width. */
import AxeBuilder from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { expect, SCREENS } from "./test.js";

/** It takes seconds, so it runs only with `--full`. */
export async function look(page: Page, name: string): Promise<void> {
  if (!FULL) return;
  for (const [colorScheme, width] of [
    ["dark", 390],
    ["light", 1280],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    await page.screenshot({ path: `${SCREENS}/wiki-${name}-${width}.png` });
    const { violations } = await new AxeBuilder({ page }).analyze();
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target).join(", ")}`);
    expect.soft(found, `${name}, ${colorScheme}`).toEqual([]);
  }
}
