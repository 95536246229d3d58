/** Tests of the public API with default options: providers behind one proxy, and tabs that run `pages/app.ts`. */
import type { Page } from "@playwright/test";
import { PAGES } from "./pages.js";
import type { Provider } from "./provider.js";
import { FaultyProxy } from "./proxy.js";
import { test as base } from "./test.js";

export { expect } from "./test.js";

export const STANDARD = ["--class", "standard"];

interface Site {
  proxy: FaultyProxy;
  /** Starts the next stream. Pages name streams by their index. */
  stream(...flags: string[]): Promise<Provider>;
  tab(): Promise<Page>;
}

export const test = base.extend<{ site: Site }>({
  site: async ({ context, provide }, use) => {
    const proxy = new FaultyProxy();
    const origin = await proxy.listen();
    await use({
      proxy,
      async stream(...more) {
        const provider = await provide({ writer: 0, control: true, pages: PAGES, more });
        proxy.providers.push(provider);
        return provider;
      },
      async tab() {
        const page = await context.newPage();
        await page.goto(`${origin}/app.html`);
        return page;
      },
    });
    proxy.close();
  },
});
