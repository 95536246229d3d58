/** Every script of the manual's reference pages runs as it stands, and does what it says. */
import type { Story, Tell } from "../pages/documentation.js";
import { moduleOf, scripts } from "../support/documentation.js";
import { PAGES } from "../support/pages.js";
import { expect, test } from "../support/test.js";

declare const tell: Tell;

/** What each story runs, and what its provider is started with beside the rest. */
const STORIES: Record<Story, { blocks: string[]; more?: string[]; batchMs?: number }> = {
  intro: { blocks: ["docs-connecting-1"] },
  packing: { blocks: ["docs-records-1"] },
  live: { blocks: ["docs-records-2"], batchMs: 500 },
  void: { blocks: ["docs-records-3"], batchMs: 1_000 },
  keys: { blocks: ["docs-connecting-2"], more: ["--encrypted"] },
  snapshots: { blocks: ["docs-records-5", "docs-records-6"] },
  paging: { blocks: ["docs-records-4"], more: ["--class", "standard"] },
  presence: { blocks: ["docs-presence-1"], more: ["--class", "standard", "--encrypted"] },
  topics: { blocks: ["docs-streaming-1", "docs-streaming-2", "docs-streaming-3"] },
  mls: { blocks: ["docs-mls-1", "docs-mls-2"] },
  errors: { blocks: ["docs-errors-1"], more: ["--max-lanes", "12"] },
  loading: { blocks: ["docs-install-4"] },
  auditing: { blocks: ["docs-auditing-1", "docs-auditing-2"], more: ["--class", "standard"] },
  observing: { blocks: ["docs-network-1"] },
  storage: { blocks: ["docs-storage-1"] },
  yjs: { blocks: ["docs-yjs-1"] },
  documentSnapshots: { blocks: ["docs-snapshots-1", "docs-snapshots-2"] },
};

test("each block is in a story", () => {
  const told = Object.values(STORIES).flatMap(({ blocks }) => blocks);
  expect(told.sort()).toEqual(scripts.map(({ name }) => moduleOf(name)).sort());
});

for (const [story, { blocks, more = [], batchMs = 50 }] of Object.entries(STORIES)) {
  test(`${blocks.join(" and ")}: ${story}`, async ({ page, provide }) => {
    const provider = await provide({ writer: 0, control: true, batchMs, more, pages: PAGES });
    await page.exposeFunction("restart", async () => {
      await provider.end("SIGKILL");
      await provider.start();
    });
    await page.goto(`${provider.url}/documentation.html`);
    const ran = await page.evaluate((story) => tell(story), story as Story);
    expect(ran.sort()).toEqual(blocks);
  });
}
