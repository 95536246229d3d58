/** The pages of feeds and broadcasts go on after their provider restarts. */
import { mkdirSync, rmSync } from "node:fs";
import type { Locator, Page } from "@playwright/test";
import { expectUsable } from "../support/demo-pages.js";
import type { Provider } from "../support/provider.js";
import { expect, test } from "../support/test.js";

const texts = (page: Page): Locator => page.getByTestId("item").locator(".text");

async function open(page: Page, provider: Provider, path: string): Promise<void> {
  await page.goto(`${provider.url}/${path}`);
  await expect(page.getByTestId("publish-send")).toBeEnabled();
}

async function publish(page: Page, text: string): Promise<void> {
  await page.getByTestId("publish-text").fill(text);
  await page.getByTestId("publish-text").press("Enter");
}

async function startWithoutData(provider: Provider): Promise<void> {
  rmSync(provider.data, { recursive: true });
  mkdirSync(provider.data);
  await provider.start();
}

for (const transport of ["bridge", "direct"]) {
  test(`a broadcast over the ${transport} frames sends its waiting updates in order`, async ({ page, provide }) => {
    const provider = await provide({ writer: 0 });
    await open(page, provider, `bps.html?transport=${transport}`);
    await publish(page, "before");
    await expect(texts(page)).toHaveText(["before"]);

    await provider.end("SIGKILL");
    await expect(page.getByTestId("notice")).toContainText("does not answer. The page connects again by itself");
    for (const text of ["first", "second"]) await publish(page, text);
    await expect(page.getByTestId("notice")).toContainText("2 of your updates still wait");
    await provider.start();
    await expect(texts(page)).toHaveText(["second", "first", "before"]);
    await expect(page.getByTestId("notice")).toBeHidden();

    await provider.end("SIGTERM");
    await startWithoutData(provider);
    await publish(page, "after");
    await expect(texts(page)).toHaveText(["after", "second", "first", "before"]);
    await expect(page.getByTestId("standing")).toHaveAttribute("data-index", "3");
    await expect(page.getByTestId("publish-problem")).toBeHidden();
  });
}

test("the second tab of a broadcast sends its waiting update too", async ({ page, context, provide }) => {
  const provider = await provide({ writer: 0 });
  await open(page, provider, "bps.html");
  await expect(page.getByTestId("state")).toHaveAttribute("data-state", "open");
  const second = await context.newPage();
  await open(second, provider, "bps.html");
  await provider.end("SIGKILL");
  await expect(page.getByTestId("notice")).toBeVisible();
  await publish(second, "meanwhile");
  await expect(second.getByTestId("notice")).toContainText("1 of your updates");
  await expectUsable(second, "bps-waiting");
  await provider.start();
  for (const tab of [page, second]) await expect(texts(tab)).toHaveText(["meanwhile"]);
  await publish(page, "after");
  for (const tab of [page, second]) await expect(texts(tab)).toHaveText(["after", "meanwhile"]);
});

test("both tabs of the free feed follow the feed that the provider begins", async ({ page, context, provide }) => {
  const provider = await provide({ writer: 0 });
  const tabs = [page, await context.newPage()];
  for (const tab of tabs) await open(tab, provider, "watchtower.html");
  for (const text of ["one", "two"]) {
    await publish(page, text);
    for (const tab of tabs) await expect(texts(tab).first()).toContainText(text);
  }
  await provider.end("SIGKILL");
  await expect(page.getByTestId("state")).toHaveText("no answer, asking again");
  for (const text of ["first", "second"]) await publish(page, text);
  await expect(page.getByTestId("notice")).toContainText("2 of your updates still wait");
  await expect(page.getByTestId("publish-text")).toHaveValue("");
  await expectUsable(page, "watchtower-waiting");
  await provider.start();
  for (const tab of tabs) await expect(tab.getByTestId("notice")).toContainText("began a new feed");
  for (const tab of tabs) {
    await expect(texts(tab)).toHaveText([/second/, /first/]);
    await expect(tab.getByTestId("verified")).toHaveText("2");
  }
  await expect(page.getByTestId("publish-problem")).toBeHidden();
  await expectUsable(page, "watchtower-restarted");
});

test("the paid feed goes on, with or without the provider's data", async ({ page, provide }) => {
  const provider = await provide({ writer: 0, more: ["--feed-block-ms", "0"] });
  await open(page, provider, "watchtower.html?stream=demo-paid");
  const buy = async (): Promise<void> => {
    await page.getByRole("button", { name: /^Buy for/ }).click();
    await expect(texts(page)).toHaveText([/For the buyers/]);
  };
  await buy();
  await provider.end("SIGKILL");
  await expect(page.getByTestId("state")).toHaveText("no answer, asking again");
  await publish(page, "meanwhile");
  await expect(page.getByTestId("notice")).toContainText("1 of your updates still wait");
  await provider.start();
  await publish(page, "after");
  await expect(texts(page)).toHaveText([/after/, /meanwhile/, /For the buyers/]);

  await provider.end("SIGKILL");
  await startWithoutData(provider);
  await expect(texts(page)).toHaveCount(0);
  await buy();
});
