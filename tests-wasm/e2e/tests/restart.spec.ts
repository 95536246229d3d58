import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Locator } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { MortalBrowser } from "../support/browser.js";
import { randomness } from "../support/random.js";
import type { Exported } from "../support/test.js";
import { Lanes, expect, expectWhole, firstDifference, test } from "../support/test.js";

const KILLS = FULL ? 10 : 3;
/** From the start of loading to the kill, at most. */
const LIVES_MS = 2_500;

test("the browser is killed repeatedly: nothing lost, nothing repeated", async ({ provide, watch }) => {
  test.skip(!FULL, "runs with --full");
  const seed = Number(process.env["REMUDA_SEED"] ?? Math.floor(Math.random() * 2 ** 32));
  console.log(`kill -9 of the browser, REMUDA_SEED=${seed}`);
  const random = randomness(seed);
  const provider = await provide({ writer: 60 });
  const profile = mkdtempSync(join(tmpdir(), "remuda-profile-"));
  let before: Exported[] = [];
  let browser: MortalBrowser | null = null;
  try {
    for (let kills = 0; kills <= KILLS; kills++) {
      browser = await MortalBrowser.start(profile);
      watch(browser.context);
      const page = await browser.context.newPage();
      const lanes = await Lanes.open(page, provider);
      await lanes.pass(before.length === 0 ? 0 : before.length - 1);
      const { items, position } = await lanes.export();
      expectWhole(items);
      expect(firstDifference(items, before), `after kill ${kills} what was stored is stored`).toBeNull();
      const last = items.at(-1)!;
      expect(position, "the position is where the rows end").toMatchObject({ item: last.item, sequence: last.sequence, checkpoint: last.checkpoint });
      before = items;
      if (kills === KILLS) break;

      // Killed while loading, opening the database, signing in, or storing: wherever the moment falls.
      const loading = page.reload().catch(() => undefined);
      await sleep(random() * LIVES_MS);
      await browser.kill();
      await loading;
      browser = null;
    }
    expect(before.length).toBeGreaterThan(100);
  } finally {
    await browser?.kill();
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  }
});

test("the provider is killed: its void is verified and shown, the suffix is discarded, own appends are sent again, and it goes on", async ({ page, provide }) => {
  const batchMs = 1_000;
  const loseRecord = async (attempts: number): Promise<{ lanes: Lanes; own: Locator }> => {
    const provider = await provide({ writer: 0, batchMs });
    const lanes = await Lanes.open(page, provider);
    await expect(lanes.part("connection")).toHaveAttribute("data-state", "open");
    await expect(await lanes.append("kept")).toHaveAttribute("data-state", "durable");
    const startMs = performance.now();
    const own = await lanes.append("lost");
    await expect(own).toHaveAttribute("data-state", /provisional|durable/);
    await provider.end("SIGKILL");
    const mayBeDurable = performance.now() - startMs >= batchMs;
    await expect(lanes.part("connection")).toHaveAttribute("data-state", "offline");
    await provider.start();
    // No batch stays open for longer, so on a busy machine the kill can come too late.
    const isLate = mayBeDurable && (await lanes.part("epoch").first().getAttribute("data-durable")) === "1";
    return isLate && attempts > 1 ? loseRecord(attempts - 1) : { lanes, own };
  };
  const { lanes, own } = await loseRecord(5);

  const epoch = lanes.part("epoch").first();
  await expect(epoch).toHaveAttribute("data-transition", "void");
  await expect(epoch).toHaveAttribute("data-durable", "0");
  await expect(epoch).toContainText("void");
  // What was void is sent again by itself, in the new epoch.
  await expect(own).toHaveAttribute("data-state", "durable");
  await expect(own).toHaveAttribute("data-epoch", "1");
  await expect(lanes.part("failure")).toBeHidden();
  const { items } = await lanes.export();
  expect(items.map(({ kind, brokerEpoch, sequence }) => (kind === "record" ? `${brokerEpoch}/${sequence}` : kind))).toEqual(["0/0", "transition", "1/0"]);
});

test("a writing provider is killed and ended several times: each change is right, no durable record is lost", async ({ page, provide }) => {
  const provider = await provide({ writer: 60 });
  const lanes = await Lanes.open(page, provider);
  for (const [index, signal] of (["SIGKILL", "SIGTERM", "SIGKILL", "SIGTERM"] as const).entries()) {
    await lanes.pass((await lanes.item()) + 20);
    // Steps, so that a timeout names the wait.
    await test.step(`${signal} ends epoch ${index}`, () => provider.end(signal));
    await test.step(`epoch ${index + 1} starts`, () => provider.start());
    await expect(lanes.part("epoch")).toHaveCount(index + 1);
    await expect(lanes.part("epoch").first()).toHaveAttribute("data-transition", signal === "SIGKILL" ? "void" : "clean");
    await expect(lanes.part("epoch").first()).toHaveAttribute("data-to", String(index + 1));
  }
  await lanes.pass((await lanes.item()) + 20);
  await expect(lanes.part("failure")).toBeHidden();
  const { items } = await lanes.export();
  expectWhole(items);
  // What a transition says is durable is what was stored before it.
  for (const [index, item] of items.entries()) {
    if (item.kind === "transition") expect(items[index - 1]).toMatchObject({ kind: "record", sequence: item.lastDurableSequence });
  }
});

test("a busy provider that is ended logs no error", async ({ provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide({ writer: 600, batchMs: 10, more: ["--block-ms", "5"] });
  for (let round = 0; round < 30; round++) {
    await sleep(4 * round);
    await provider.end("SIGTERM");
    await provider.start();
  }
  expect(provider.log).not.toMatch(/ERROR|panicked/);
});
