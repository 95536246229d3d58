/**
 * Two browsers edit one document while its provider is killed and each of them is offline for a while: in the end both have the same, with everything
 * that either wrote. `REMUDA_SEED` repeats a run.
 */
import type { Page } from "@playwright/test";
import type { Testing } from "../pages/document.js";
import { Line } from "../support/line.js";
import { PAGES } from "../support/pages.js";
import { randomness } from "../support/random.js";
import { expect, test } from "../support/test.js";

declare const testing: Testing;

const OPERATIONS = 1_000;
/** Operations of one page between two events. */
const BURST = 25;

interface Writer {
  page: Page;
  line: Line;
  name: string;
}

test("1,000 operations in two browsers converge through crashes and offline periods, and none is lost", async ({ browser, provide, watch }) => {
  // An append of unknown outcome is waited for up to a minute while other records come: it ends by its conditions, not by this.
  test.setTimeout(300_000);
  const seed = Number(process.env["REMUDA_SEED"] ?? Date.now() % 1_000_000);
  console.log(`seed ${seed}`);
  const next = randomness(seed);
  const pages = await provide({ writer: 0, pages: PAGES });
  const node = await provide({ writer: 0, batchMs: 50 });
  const open = async (name: string): Promise<Writer> => {
    const context = await browser.newContext();
    watch(context);
    const [page, line] = [await context.newPage(), await Line.open(node.url)];
    await page.goto(`${pages.url}/document.html?${new URLSearchParams({ node: line.url })}`);
    await page.evaluate(() => testing.provider.whenSynced);
    return { page, line, name };
  };
  const writers = [await open("a"), await open("b")];

  let written = 0;
  while (written < OPERATIONS) {
    for (const { page, name } of writers) {
      // A mark is a word that is inserted once and never deleted; what is typed between them comes and goes.
      await page.evaluate(
        ([name, first, count, seed]) => {
          const { marks, text } = testing;
          for (let index = 0; index < count; index++) {
            const at = (seed + index * 7919) % (text.length + 1);
            if (index % 5 === 4 && at < text.length) text.delete(at, Math.min(3, text.length - at));
            else text.insert(at, name);
            marks.push([`${name}${first + index}`]);
          }
        },
        [name, written, BURST, Math.floor(next() * 1e6)] as const,
      );
      written += BURST;
    }
    const event = next();
    if (event < 0.15) {
      await node.end("SIGKILL");
      await node.start();
    } else if (event < 0.45) {
      const { line } = writers[Math.floor(next() * writers.length)]!;
      line.cut(!line.isCut);
    }
  }
  for (const { line } of writers) line.cut(false);

  const state = ({ page }: Writer) =>
    page.evaluate(() => {
      const { text, marks, provider, errors } = testing;
      const { synced, pendingDurable, durable } = provider;
      return { text: text.toJSON(), marks: marks.toJSON().sort(), where: `${synced} ${pendingDurable} ${durable?.brokerEpoch} ${durable?.sequence} ${errors}` };
    });
  const expected = writers.flatMap(({ name }, place) => {
    const bursts = Array.from({ length: OPERATIONS / BURST / 2 }, (_, round) => (2 * round + place) * BURST);
    return bursts.flatMap((first) => Array.from({ length: BURST }, (_, index) => `${name}${first + index}`));
  });
  const whole = async () => {
    const [a, b] = await Promise.all([state(writers[0]!), state(writers[1]!)]);
    return a.text === b.text && a.marks.length === OPERATIONS && b.marks.length === OPERATIONS
      ? "the same"
      : `${a.marks.length} marks, ${a.where}; ${b.marks.length} marks, ${b.where}`;
  };
  await expect.poll(whole, { timeout: 120_000 }).toBe("the same");
  for (const writer of writers) expect((await state(writer)).marks).toEqual(expected.sort());
  await Promise.all(writers.map(({ page }) => page.evaluate(() => testing.provider.whenDurable())));
  for (const { line } of writers) line.close();
});
