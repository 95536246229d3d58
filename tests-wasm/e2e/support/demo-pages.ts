/** The checks that every demo page must pass. */
import AxeBuilder from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { expect, SCREENS } from "./test.js";

const CONTROLS = "a[href], button:enabled, input:enabled, select:enabled";

/** Checks the layout and accessibility at phone and desktop width, and that Tab reaches every control. Saves pictures. */
export async function expectUsable(page: Page, name: string): Promise<void> {
  for (const width of [360, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.screenshot({ path: `${SCREENS}/demo-${name}-${width}.png` });
    const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    expect.soft(overflow, `sideways scrolling at ${width}`).toBeLessThanOrEqual(0);
    const { violations } = await new AxeBuilder({ page }).analyze();
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target).join(", ")}`);
    expect.soft(found, `${name} at ${width}`).toEqual([]);
  }
  const controls = page.locator(CONTROLS).filter({ visible: true });
  await controls.first().focus();
  for (const control of await controls.all()) {
    // A scrolling region may take one stop.
    if (await page.locator(":focus").evaluate((it, controls) => !it.matches(controls), CONTROLS))
      await page.keyboard.press("Tab");
    await expect(control).toBeFocused();
    await page.keyboard.press("Tab");
  }
}
