/** Members who edit Yjs documents, each with a browser context and a line of their own. */
import type { BrowserContext, Page } from "@playwright/test";
import { Line } from "./line.js";
import { PAGES } from "./pages.js";
import type { Provider } from "./provider.js";
import { test as base, expect } from "./test.js";

declare global {
  const team: typeof import("../pages/team.js").team;
}

export class Teammate {
  readonly run: Page["evaluate"];

  constructor(
    readonly page: Page,
    readonly line: Line,
  ) {
    this.run = page.evaluate.bind(page);
  }

  /** Opens a document and waits for `synced`. Returns its text at that moment. */
  sync(room = "page"): Promise<string> {
    return this.run((room) => team.open(room).whenSynced.then(() => team.text.toJSON()), room);
  }

  /** Reloads the page and returns the stored text of a document. */
  async reload(room = "page"): Promise<string> {
    await this.page.reload();
    return this.run((room) => team.open(room).whenLoaded.then(() => team.text.toJSON()), room);
  }

  async type(text: string, until: "whenStored" | "whenDurable" | "whenArchived" = "whenDurable"): Promise<void> {
    const append = ([words, name]: readonly [string, typeof until]): Promise<void> => {
      team.text.insert(team.text.length, words);
      return team.provider[name]();
    };
    await this.run(append, [text, until] as const);
  }

  async sees(text: string): Promise<void> {
    await expect.poll(() => this.run(() => team.text.toJSON())).toBe(text);
  }

  /** Cuts or restores the line. A restored one is tried at once, as after the browser's `online` event. */
  async offline(isOffline = true): Promise<void> {
    this.line.cut(isOffline);
    if (!isOffline) await this.run(async () => (await team.connection()).online(true));
  }

  async newTab(): Promise<Teammate> {
    const page = await this.page.context().newPage();
    await page.goto(this.page.url());
    return new Teammate(page, this.line);
  }
}

export interface Team {
  provider: Provider;
  join(parameters?: Record<string, string>): Promise<Teammate>;
}

export const test = base.extend<{ isOnDisk: boolean; startTeam(...flags: string[]): Promise<Team> }>({
  isOnDisk: [false, { option: true }],
  startTeam: async ({ browser, launchOptions, isOnDisk, provide, watch }, use) => {
    const newContext = () =>
      isOnDisk ? browser.browserType().launchPersistentContext("", launchOptions) : browser.newContext();
    const opened: (BrowserContext | Line)[] = [];
    await use(async (...more) => {
      const provider = await provide({ writer: 0, batchMs: 30, pages: PAGES, more });
      return {
        provider,
        async join(parameters) {
          const [context, line] = await Promise.all([newContext(), Line.open(provider.url)]);
          opened.push(context, line);
          watch(context);
          const page = await context.newPage();
          await page.goto(`${provider.url}/team.html?${new URLSearchParams({ node: line.url, ...parameters })}`);
          return new Teammate(page, line);
        },
      };
    });
    for (const each of opened) await each.close();
  },
});
