import { join } from "node:path";
import type { Page } from "@playwright/test";
import { connectClient } from "../support/connect.js";
import { expect, SCREENS, test } from "../support/test.js";

async function submit(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.getByLabel(label, { exact: true }).press("Enter");
}

const lines = (page: Page, list = "messages") => page.getByTestId(list).locator("p");

test("two people chat through an outage, a reload and a removal", { tag: "@quick" }, async ({
  page: alice,
  browser,
  provide,
  watch,
}) => {
  const provider = await provide({ writer: 0 });
  const phone = await browser.newContext({ viewport: { width: 375, height: 740 } });
  watch(phone);
  const bob = await phone.newPage();
  for (const [name, page] of Object.entries({ Alice: alice, Bob: bob })) {
    await page.goto(`${provider.url}/chat.html`);
    await submit(page, "Your name", name);
    await expect(page.getByTestId("state")).toHaveText("Up to date");
  }
  const address = await bob.getByTestId("address").inputValue();
  const keyPackages = { topics: [{ topic: Buffer.from(`03${address}`, "hex") }] };
  await expect.poll(async () => (await connectClient(provider.url).queryNewest(keyPackages)).results.length).toBe(1);
  await alice.getByRole("button", { name: "New group" }).click();
  await submit(alice, "Address to invite", "Bob");
  await expect(alice.getByRole("alert")).toContainText("64 hex digits");
  await submit(alice, "Address to invite", address);
  await expect(bob.getByRole("log")).toContainText("Alice added Bob");
  const texts = ["<b>Hello</b> Alice", "Written offline", "So was this"];
  await submit(bob, "Message", texts[0]);
  await expect(lines(alice)).toHaveText([texts[0]]);

  await bob.goto("about:blank");
  await expect(alice.locator("body")).toHaveAttribute("data-offline", "ready");
  await provider.end("SIGKILL");
  for (const text of texts.slice(1)) await submit(alice, "Message", text);
  await expect(lines(alice, "queued")).toHaveCount(2);
  await alice.reload();
  await expect(lines(alice, "queued")).toHaveText(texts.slice(1));
  await expect(alice.getByTestId("state")).toHaveText("Offline");
  await alice.screenshot({ path: join(SCREENS, "chat-desktop.png") });
  await provider.start();
  await expect(lines(alice)).toHaveText(texts);
  await expect(lines(alice, "queued")).toHaveCount(0);

  await bob.goto(`${provider.url}/chat.html?name=Bob`);
  await expect(lines(bob)).toHaveText(texts);
  await bob.screenshot({ path: join(SCREENS, "chat-phone.png"), fullPage: true });
  expect(await bob.evaluate(() => document.documentElement.scrollWidth)).toBe(375);
  await alice.getByRole("button", { name: "Remove Bob" }).click();
  await submit(alice, "Message", "Not for Bob");
  await expect(lines(alice)).toHaveText([...texts, "Not for Bob"]);
  await expect(bob.getByTestId("removed")).toBeVisible();
  await expect(lines(bob)).toHaveText(texts);
  await alice.getByRole("button", { name: "Leave group" }).click();
  await expect(alice.getByTestId("title")).toContainText("you left");
  await phone.close();
});

test("the page shows its progress until it has caught up", async ({ page, provide }) => {
  const provider = await provide({ writer: 0 });
  await page.goto(`${provider.url}/chat.html?name=Alice`);
  await page.getByRole("button", { name: "New group" }).click();
  await page.waitForURL(/#00/);
  const url = page.url();
  await page.goto("about:blank");
  await connectClient(provider.url).publish({
    envelopes: [{ payload: { case: "groupMessage", value: { data: Buffer.from(url.slice(-32), "hex") } } }],
  });
  await provider.end("SIGKILL");
  // Streams now announce their targets and then stay silent.
  await provider.start({ more: ["--backend-fault", "silence"] });
  await page.goto(url);
  await expect(page.getByTestId("state")).toHaveText("Catching up: 0%");
  await expect(page.getByRole("progressbar")).toBeVisible();
  await provider.end("SIGKILL");
  await provider.start({ more: [] });
  await expect(page.getByTestId("state")).toHaveText("Up to date");
  await expect(page.getByRole("progressbar")).toBeHidden();
});
