/** `remuda/yjs` without an editor: two browsers, one document. */
import type { Page } from "@playwright/test";
import type { Testing } from "../pages/document.js";
import { PAGES } from "../support/pages.js";
import type { Provider } from "../support/provider.js";
import { expect, test } from "../support/test.js";

declare const testing: Testing;

/** A document in a page. */
class Document {
  constructor(readonly page: Page) {}

  static async open(page: Page, provider: Provider, parameters: Record<string, string> = {}): Promise<Document> {
    await page.goto(`${provider.url}/document.html?${new URLSearchParams(parameters)}`);
    return new Document(page);
  }

  type(text: string, at = 0): Promise<void> {
    return this.page.evaluate(([text, at]) => testing.text.insert(at, text), [text, at] as const);
  }

  text(): Promise<string> {
    return this.page.evaluate(() => testing.text.toJSON());
  }

  async shows(text: string): Promise<void> {
    await expect.poll(() => this.text()).toBe(text);
  }
}

test("two browsers edit one document, and both have it when they come back", { tag: "@quick" }, async ({ browser, provide, watch }) => {
  const provider = await provide({ writer: 0, pages: PAGES });
  const [one, two] = await Promise.all([browser.newContext(), browser.newContext()]);
  for (const context of [one, two]) watch(context);
  const a = await Document.open(await one.newPage(), provider);
  await a.page.evaluate(() => testing.provider.whenSynced);
  await a.type("Hello");
  const b = await Document.open(await two.newPage(), provider);
  await b.shows("Hello");
  await b.type(", world", 5);
  await a.shows("Hello, world");
  await a.page.evaluate(() => testing.provider.whenDurable());
  await b.page.evaluate(() => testing.provider.whenDurable());
  await a.page.reload();
  await a.shows("Hello, world");
  await Promise.all([one.close(), two.close()]);
});
