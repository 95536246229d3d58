/** A wiki page made for `y-websocket` works after its import and its constructor line were changed. */
import { PAGES } from "../support/pages.js";
import { writeWiki } from "../support/swapped.js";
import { expect, test } from "../support/test.js";

test("two people write a wiki whose page was made for y-websocket, with two lines changed", async ({ browser, provide, watch }) => {
  const pages = PAGES;
  expect(writeWiki(), "changed lines").toBe(2);
  const provider = await provide({ writer: 0, pages });
  const open = async (user: string) => {
    // CodeMirror writes style elements into its page, which the policy of these pages forbids.
    const context = await browser.newContext({ bypassCSP: true });
    watch(context);
    const page = await context.newPage();
    await page.goto(`${provider.url}/wiki.html?${new URLSearchParams({ user })}`);
    await expect(page.locator("#status")).toHaveText("connected");
    await expect(page.locator("#synced")).toHaveText("everything is here");
    return page;
  };
  const [ada, bob] = [await open("Ada"), await open("Bob")];
  for (const page of [ada, bob]) await expect(page.locator("#here")).toHaveText("Ada, Bob");

  await ada.getByLabel("name").fill("home");
  await ada.getByText("new page").click();
  await ada.locator(".cm-content").pressSequentially("Hello from Ada");
  await bob.getByRole("button", { name: "home" }).click();
  await expect(bob.locator(".cm-content")).toContainText("Hello from Ada");

  // What is written while it is disconnected is there once it is not.
  await bob.locator("#connect").click();
  await expect(bob.locator("#status")).toHaveText("disconnected");
  await expect(ada.locator("#here")).toHaveText("Ada");
  await bob.locator(".cm-content").press("Control+End");
  await bob.locator(".cm-content").pressSequentially(" and Bob");
  await bob.locator("#connect").click();
  await expect(ada.locator(".cm-content")).toContainText("and Bob");
});
