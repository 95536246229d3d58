/** The Watchtower page buys access and reads a paid feed. */
import AxeBuilder from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { advance, CHAIN, EPOCH_BLOCKS, INITIAL_BALANCE, Seller, STREAM } from "../support/paid-feed.js";
import type { Provider } from "../support/provider.js";
import { expect, SCREENS, test } from "../support/test.js";

const open = (page: Page, { url }: Provider) =>
  page.goto(`${url}/watchtower.html?stream=${encodeURIComponent(STREAM)}`);
const rows = (page: Page) => page.getByTestId("item");
const delivery = (page: Page, code: string) => expect(page.getByTestId("delivery")).toHaveAttribute("data-code", code);

async function buy(page: Page, price: string): Promise<void> {
  await page.getByRole("button", { name: `Buy for ${price} wei` }).press("Enter");
  await expect(page.getByTestId("receipt")).toContainText(`Paid ${price} wei`);
}

test("a feed published from Node is bought once, and read through a restart, reloads and a new epoch", async ({
  page,
  provide,
}) => {
  const provider = await provide(CHAIN);
  const seller = await Seller.open(provider, 2);
  await seller.publish("in the first epoch");
  await open(page, provider);
  await delivery(page, "actor/epoch-unpaid");
  await expect(rows(page)).toHaveCount(0);

  await provider.control("committee", { offline: [1], faulty: [2] });
  await page.getByLabel("Access for").selectOption("2");
  await buy(page, "2,050");
  await delivery(page, "actor/too-few-partials");
  await provider.end("SIGKILL");
  await provider.start();
  await page.reload();
  await delivery(page, "actor/too-few-partials");
  await expect(page.getByTestId("buy")).toHaveText("Paid");
  await provider.control("committee", {});
  await expect(rows(page)).toContainText(["in the first epoch"]);
  await expect(page.getByTestId("bad-partials")).toContainText("member 2");

  await advance(provider, EPOCH_BLOCKS);
  await seller.publish("in the second epoch");
  await expect(rows(page)).toContainText(["in the second epoch", "in the first epoch"]);
  await page.reload();
  await seller.publish("after the reload");
  await expect(rows(page)).toContainText(["after the reload", "in the second epoch", "in the first epoch"]);
  expect((await seller.actor.balance()) - INITIAL_BALANCE).toBe(2_000n);
  expect((await new AxeBuilder({ page }).analyze()).violations).toEqual([]);
});

test("two tabs pay once, and the second takes over key delivery", async ({ page, context, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(CHAIN);
  const seller = await Seller.open(provider, 3);
  await seller.publish("for both");
  await open(page, provider);
  await delivery(page, "actor/epoch-unpaid");
  const other = await context.newPage();
  await open(other, provider);
  await expect(other.getByTestId("role")).toHaveAttribute("data-state", "follower");

  // Each purchase is held until both tabs have sent theirs.
  const held: (() => Promise<void>)[] = [];
  await context.route("**/submit/acquire_epoch_access*", (route) => void held.push(() => route.continue()));
  for (const tab of [page, other]) await tab.getByRole("button", { name: "Buy for 1,025 wei" }).click();
  await expect.poll(() => held.length).toBe(2);
  await Promise.all(held.map((release) => release()));
  for (const tab of [page, other]) await expect(rows(tab)).toContainText(["for both"]);
  await context.unrouteAll();
  expect((await seller.actor.balance()) - INITIAL_BALANCE).toBe(1_000n);

  await advance(provider, EPOCH_BLOCKS);
  await seller.publish("bought by the follower");
  await expect(other.getByTestId("epoch")).toHaveText("1");
  await buy(other, "1,025");
  await expect(rows(page).first()).toContainText("bought by the follower");
  await page.close();
  await seller.publish("for one");
  await expect(rows(other).first()).toContainText("for one");
  expect((await seller.actor.balance()) - INITIAL_BALANCE).toBe(2_000n);
});

for (const [viewport, colorScheme] of [
  [{ width: 1280, height: 800 }, "light"],
  [{ width: 390, height: 844 }, "dark"],
] as const) {
  test(`the demo's paid feed works by keyboard at ${viewport.width} pixels`, async ({ page, provide }) => {
    test.skip(!FULL, "runs with --full");
    const { url } = await provide(CHAIN);
    const inspect = async (name: string): Promise<void> => {
      expect((await new AxeBuilder({ page }).analyze()).violations).toEqual([]);
      expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBeLessThanOrEqual(0);
      await page.screenshot({ path: `${SCREENS}/watchtower-${name}-${viewport.width}x${viewport.height}.png` });
    };
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    await page.goto(`${url}/watchtower.html`);
    await page.getByRole("link", { name: "Paid feed" }).press("Enter");
    await expect(page.getByTestId("epoch")).toHaveText("0");
    await page.getByRole("button", { name: "Start the next epoch" }).press("Enter");
    await expect(page.getByTestId("delivery")).toContainText("Messages of epoch 1 are waiting");
    await page.keyboard.press("Tab");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Tab");
    await expect(page.getByTestId("buy")).toHaveText("Buy for 82 wei");
    await inspect("price");

    await page.keyboard.press("Enter");
    await expect(rows(page)).toContainText(["For the buyers of epoch 1", "sealed, epoch 0 is over"]);
    await expect(page.getByTestId("buy")).toBeFocused();
    await page.keyboard.press("Tab");
    await page.keyboard.type("typed\n");
    await expect(rows(page).first()).toContainText("typed");
    await expect(page.getByTestId("balance")).toHaveText("999,918");
    await inspect("paid");
  });
}

test("a refused message does not block its publisher", async ({ provide }) => {
  const seller = await Seller.open(await provide(CHAIN), 2);
  const { actor, publisher } = seller;
  const draft = { kind: "note", payload: Uint8Array.of(1) };
  await expect(actor.publish(await publisher.publish(draft))).rejects.toMatchObject({ code: "actor/refused" });
  await seller.publish("first");
  const stored = { ...(await publisher.publish(draft)) };
  await expect(actor.publish(stored)).rejects.toThrow("dismiss");
  await publisher.dismiss(stored);
  await seller.publish("second");
  expect((await actor.head()).headSequence).toBe(2n);
  await expect(publisher.dismiss({ sequence: 3n })).rejects.toMatchObject({ code: "client/invalid-argument" });
});
