/** `examples/rust-page`, the chat in Leptos, against `remuda host`. `cargo xtask rust-example` builds it. */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { linkPlatformPackage } from "../support/platform-package.js";
import { freePort } from "../support/ports.js";
import { expect, type Programs, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { SCREENS } from "../support/test.js";

const EXAMPLE = join(ROOT, "examples/rust-page");

async function serve(programs: Programs) {
  for (const name of ["dist", "index.html", "offline.js"])
    symlinkSync(join(EXAMPLE, name), join(programs.folder, name));
  const port = await freePort();
  const env = linkPlatformPackage(programs);
  expect((await programs.run([...REMUDA, "keygen"])).code).toBe(0);
  const flags = ["--data", ".remuda-host", "--origin", `http://127.0.0.1:${port}`];
  const listen = ["--listen", `127.0.0.1:${await freePort()}`];
  const host = await programs.start([...REMUDA, "host", ...flags, ...listen], /listening on/, env);
  programs.cleanups.push(() => host.end("SIGTERM"));
  const command = [process.execPath, join(EXAMPLE, "server.js")];
  const server = await programs.start(command, /Open http/, { ...env, REMUDA_URL: host.url, PORT: port });
  return { host, server };
}

const click = (page: Page, name: string) => page.getByRole("button", { name }).click();
const messages = (page: Page) => page.getByLabel("Messages").getByRole("listitem");

async function signIn(page: Page, url: string, user: string): Promise<Page> {
  await page.goto(url);
  await page.getByLabel("Name").fill(user);
  await click(page, "Sign in");
  await expect(page.locator("header b")).toHaveText(user);
  await expect(page.getByRole("status")).toHaveText("online");
  return page;
}

async function send(page: Page, text: string): Promise<void> {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

async function photograph(page: Page, name: string): Promise<void> {
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.screenshot({ path: join(SCREENS, `example-rust-${name}-${width}.png`) });
  }
}

test("rust-page: a newcomer reads the latest 50 messages, pages back, and checks proofs", async ({
  browser,
  page,
  programs,
}) => {
  const { server } = await serve(programs);
  const bob = await signIn(await programs.own(browser.newPage()), server.url, "bob");
  const texts = Array.from({ length: 60 }, (_, index) => `<i>${index}</i>`);
  for (const text of texts) await send(bob, text);
  const lines = texts.map((text) => `bob ${text}`);
  await expect(messages(bob)).toHaveText(lines);

  await signIn(page, server.url, "alice");
  await expect(messages(page)).toHaveText(lines.slice(-50));
  await click(page, "Earlier messages");
  await expect(messages(page)).toHaveText(lines);
  await expect(page.getByRole("button", { name: "Earlier messages" })).toBeHidden();

  await send(page, "Hello");
  await expect(messages(bob).last()).toHaveText("alice Hello");
  await click(page, "Check my last message");
  const proofs = [/^Receipt: .*Not proven/, /^Lane proof: its batch has 1 of/, /^Anchor: .*who signed the manifest/];
  await expect(page.getByLabel("Proofs").getByRole("listitem")).toHaveText(proofs);
  await expect(page.getByRole("alert")).toHaveCount(0);
  await photograph(page, "proofs");
});

test("rust-page: the inbox counts the messages of the other rooms until they are opened", async ({
  browser,
  page,
  programs,
}) => {
  const { server } = await serve(programs);
  const rooms = page.getByLabel("Inbox").getByRole("button");
  await signIn(page, server.url, "alice");
  await send(page, "Good morning");
  await expect(rooms).toHaveText(["chat Good morning", "ideas No messages", "support No messages"]);
  const bob = await signIn(await programs.own(browser.newPage()), server.url, "bob");
  await expect(messages(bob)).toHaveCount(1);
  await click(bob, "support");
  await expect(messages(bob)).toHaveCount(0);
  const long = "The printer on the second floor has been out of paper since Monday, and nobody knows where it is kept.";
  for (const text of ["Help", long]) await send(bob, text);
  await expect(rooms).toHaveText([`support ${long} 2 unread`, "chat Good morning", "ideas No messages"]);
  await photograph(page, "inbox");

  await click(page, "support");
  await expect(messages(page)).toHaveText(["bob Help", `bob ${long}`]);
  await expect(rooms.first()).toHaveText(`support ${long}`);
  await expect(messages(bob)).toHaveCount(2);
  await click(bob, "Good morning");
  await expect(messages(bob)).toHaveCount(1);
  await send(bob, "Hello");
  await expect(rooms.first()).toHaveText("chat Hello 1 unread");
  await expect(page.getByRole("alert")).toHaveCount(0);
});

test("rust-page: two tabs start offline, send later, and sign out together", async ({ context, page, programs }) => {
  const { host, server } = await serve(programs);
  await signIn(page, server.url, "alice");
  const tabs = [page, await context.newPage()];
  const allShow = (...lines: string[]) => Promise.all(tabs.map((tab) => expect(messages(tab)).toHaveText(lines)));
  await tabs[1].goto(server.url);
  await send(tabs[0], "one");
  await allShow("alice one");
  await send(tabs[1], "two");
  await allShow("alice one", "alice two");

  await page.evaluate(() => navigator.serviceWorker.ready);
  await Promise.all([host.end("SIGTERM"), server.end()]);
  for (const tab of tabs) await tab.reload();
  await expect(page.getByRole("status")).toHaveText("offline");
  await send(tabs[1], "three");
  await allShow("alice one", "alice two", "alice threeNot sent yet");
  await photograph(page, "offline");
  page.once("dialog", (dialog) => dialog.dismiss());
  await Promise.all([page.waitForEvent("dialog"), click(page, "Sign out")]);

  await host.start();
  await server.start();
  await allShow("alice one", "alice two", "alice three");
  for (const tab of tabs) await expect(tab.getByRole("alert")).toHaveCount(0);

  await Promise.all([page.waitForResponse("**/sign-out"), click(page, "Sign out")]);
  for (const tab of tabs) await expect(tab.getByRole("button", { name: "Sign in" })).toBeVisible();
  await allShow();
  await server.end();
  await page.reload();
  await expect(page.getByRole("alert")).toBeVisible();
  await allShow();
});

test("rust-page: a message that is not stored returns, and a refused one can be dismissed", async ({
  page,
  programs,
}) => {
  const { host, server } = await serve(programs);
  await signIn(page, server.url, "alice");
  const huge = "x".repeat(1 << 20);
  await send(page, huge);
  await expect(page.getByRole("alert")).toContainText("1 MiB");
  expect((await page.getByLabel("Message", { exact: true }).inputValue()).length).toBe(huge.length);
  await click(page, "Hide");

  await send(page, "open");
  await expect(messages(page)).toHaveText(["alice open"]);
  const script = `
    const { openStream } = await import(${JSON.stringify(import.meta.resolve("remuda/admin"))});
    const owner = await (await openStream({ name: "chat" })).connect();
    await owner.closeLane("chat");
    await owner.close();`;
  const closed = await programs.run([process.execPath, "--input-type=module", "-e", script], { REMUDA_URL: host.url });
  expect(closed.code, closed.stderr).toBe(0);
  await send(page, "closed");
  await expect(messages(page)).toHaveText(["alice open", /^alice closedFailed: /]);
  await photograph(page, "failed");
  await click(page, "Dismiss");
  await expect(messages(page)).toHaveText(["alice open"]);
});
