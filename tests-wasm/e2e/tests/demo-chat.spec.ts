/** The chat page sends only to the group in its address, and says when a message cannot be sent. */
import type { Page } from "@playwright/test";
import { connectClient } from "../support/connect.js";
import { expectUsable } from "../support/demo-pages.js";
import type { Provider } from "../support/provider.js";
import { expect, test } from "../support/test.js";

const field = (page: Page, label = "Message") => page.getByLabel(label, { exact: true });
const lines = (page: Page, list = "messages") => page.getByTestId(list).locator("p");

async function submit(page: Page, text: string, label?: string): Promise<void> {
  await field(page, label).fill(text);
  await field(page, label).press("Enter");
}

/** Returns the fragment of the new group. */
async function newGroup(page: Page): Promise<string> {
  const before = page.url();
  await page.getByRole("button", { name: "New group" }).press("Enter");
  await page.waitForURL((url) => url.href !== before);
  const { hash } = new URL(page.url());
  await expect(page.locator("[aria-current]")).toHaveAttribute("href", hash);
  return hash;
}

test("a note that is sent at once after a reload goes to the group in the address", async ({ page, provide }) => {
  const provider = await provide({ writer: 0 });
  await page.goto(`${provider.url}/chat.html?name=Alice`);
  const groups: string[] = [];
  for (const text of ["first", "second", "third"]) {
    groups.push(await newGroup(page));
    await submit(page, text);
    await expect(lines(page)).toHaveText([text]);
  }
  // Sends in the first moment in which the page offers its form.
  await page.addInitScript(() => {
    const observer = new MutationObserver(() => {
      const form = document.querySelector<HTMLFormElement>("[data-testid=compose]:not([hidden])");
      const input = form?.querySelector("input");
      if (!form || !input) return;
      observer.disconnect();
      input.value = "private";
      form.requestSubmit();
    });
    observer.observe(document, { attributes: true, subtree: true });
  });
  await page.reload();
  await expect(lines(page)).toHaveText(["third", "private"]);
  for (const [index, text] of ["first", "second"].entries()) {
    const link = page.locator(`a[href="${groups[index]}"]`);
    await link.press("Enter");
    await expect(lines(page)).toHaveText([text]);
    await expect(link).toBeFocused();
  }
});

test("a draft stays with its group, and an unknown address shows no other group", async ({ page, provide }) => {
  const provider = await provide({ writer: 0 });
  const url = `${provider.url}/chat.html?name=Alice`;
  await page.goto(url);
  const first = await newGroup(page);
  await field(page).fill("for the first group");
  const second = await newGroup(page);
  await expect(field(page)).toHaveValue("");
  await page.goBack();
  await expect(field(page)).toHaveValue("for the first group");

  // The form is submitted before the page has heard of the new address.
  await page.getByTestId("compose").evaluate((form: HTMLFormElement, hash) => {
    location.hash = hash;
    form.requestSubmit();
  }, second);
  await submit(page, "for the second group");
  await expect(lines(page)).toHaveText(["for the second group"]);
  await page.goto(url + first);
  await expect(field(page)).toHaveValue("for the first group");
  await expect(lines(page)).toHaveCount(0);

  await page.goto(`${url}#00${"ab".repeat(16)}`);
  await page.reload();
  await expect(page.getByTestId("title")).toContainText("You are not in the group of this link");
  await expect(page.getByTestId("groups").getByRole("link")).toHaveCount(2);
  await expect(field(page)).toBeHidden();

  await page.goto(url);
  await expect(field(page)).toBeVisible();
  await expect(page.locator("[aria-current]")).toHaveAttribute("href", new URL(page.url()).hash);
});

/** Returns Bob's address. */
async function inviteBob(provider: Provider, alice: Page, bob: Page): Promise<string> {
  await alice.goto(`${provider.url}/chat.html?name=Alice`);
  await bob.goto(`${provider.url}/chat.html?name=Bob`);
  await expect(bob.getByTestId("state")).toHaveText("Up to date");
  const address = await bob.getByTestId("address").inputValue();
  const keyPackages = { topics: [{ topic: Buffer.from(`03${address}`, "hex") }] };
  await expect.poll(async () => (await connectClient(provider.url).queryNewest(keyPackages)).results.length).toBe(1);
  await newGroup(alice);
  await submit(alice, address, "Address to invite");
  await expect(bob.getByRole("log")).toContainText("Alice added Bob");
  return address;
}

test("a member who is invited again is said to be so in one line", async ({ page: alice, context, provide }) => {
  const bob = await context.newPage();
  const address = await inviteBob(await provide({ writer: 0 }), alice, bob);
  await submit(alice, address, "Address to invite");
  await expect(alice.getByRole("log")).toContainText("Alice invited Bob again");
  await submit(alice, "Still here?");
  await expect(lines(bob)).toHaveText(["Still here?"]);
  await expect(bob.getByTestId("messages").getByRole("listitem")).toHaveText([
    "Alice added Bob",
    "Alice invited Bob again",
    /Still here/,
  ]);
  for (const page of [alice, bob]) await expect(page.getByTestId("messages")).not.toContainText("removed");
  await expectUsable(bob, "chat-invited-again");
});

test("a removed member's message is shown as not sent, and can be discarded", async ({
  page: alice,
  browser,
  provide,
  watch,
}) => {
  const context = await browser.newContext();
  watch(context);
  const bob = await context.newPage();
  const address = await inviteBob(await provide({ writer: 0 }), alice, bob);
  await expect(bob.locator("body")).toHaveAttribute("data-offline", "ready");

  // A stream that is open outlives the switch to offline. The reload ends it.
  await context.setOffline(true);
  await bob.reload();
  await alice.getByRole("button", { name: "Remove Bob" }).press("Enter");
  await expect(alice.getByRole("log")).toContainText("Alice removed Bob");
  await expectUsable(alice, "chat");
  for (const text of ["Too late", "Also too late"]) await submit(bob, text);
  await expect(bob.getByText("Waiting to send")).toHaveCount(2);
  await context.setOffline(false);
  await expect(bob.getByText("Not sent: you are no longer in this group")).toHaveCount(2);
  await bob.getByRole("button", { name: "Discard" }).first().press("Enter");
  await expect(lines(bob, "queued")).toHaveText(["Also too late"]);
  await expect(bob.getByRole("alert")).toBeHidden();

  await bob.reload();
  await expect(bob.getByText("Not sent: you are no longer in this group")).toHaveCount(1);
  await expectUsable(bob, "chat-removed");
  await submit(alice, address, "Address to invite");
  await expect(lines(alice)).toHaveText(["Also too late"]);
  await context.close();
});
