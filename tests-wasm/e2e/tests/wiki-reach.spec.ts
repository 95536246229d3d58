/** Everything in the wiki can be reached: by keyboard, from the archive, behind a failing proxy and by the auditor. */
import { once } from "node:events";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join, resolve } from "node:path";
import AxeBuilder from "@axe-core/playwright";
import { listStreams } from "remuda/admin";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { PRODUCTION } from "../support/programs.js";
import type { Provider } from "../support/provider.js";
import { FaultyProxy } from "../support/proxy.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import { WIKI } from "../support/wiki.js";
import { test } from "../support/wiki-team.js";

test("the keyboard reaches everything, and nothing drops out of view", async ({ team, programs }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const press = async (...keys: string[]): Promise<void> => {
    for (const key of keys) await page.keyboard.press(key);
  };
  await ada.addPage("Parent");
  const parent = page.url();
  await ada.menu("add-below");
  await expect(ada.part("title")).toHaveValue("");
  await ada.part("title").fill("Child");

  await test.step("menus return the focus, and a table is no trap", async () => {
    for (const id of ["more", "badge"]) {
      await ada.part(id).press("Enter");
      await expect(ada.part(id)).not.toBeFocused();
      await press("Escape");
      await expect(ada.part(id)).toBeFocused();
    }
    await editor.focus();
    await ada.paste({ "text/plain": `| one | [up](${new URL(parent).hash}) |\n| --- | --- |\n| two | three |` });
    for (const [cell, ...keys] of [
      ["three", "Escape", "Tab"],
      ["one", "Escape", "Tab"],
    ]) {
      await expect(async () => {
        await editor.getByText(cell).click();
        await press(...keys);
        await expect(ada.part("comment-text")).toBeFocused({ timeout: 500 });
      }).toPass();
    }
    await ada.part("edit-table").press("ArrowDown");
    await press("Escape");
    await expect(editor.locator("tr")).toHaveCount(2);
  });

  await test.step("a resolved comment is shown and reopened", async () => {
    await ada.part("comment-text").fill("Why?");
    await press("Tab", "Enter");
    await page.getByRole("button", { name: "Done: Why?" }).press("Enter");
    await expect(ada.part("comment")).toHaveCount(0);
    await press("Shift+Tab", "Enter", "Tab", "Enter");
    await expect(ada.part("comments").getByRole("heading")).toHaveText("Comments (1)");
  });

  await test.step("a page below an archived page is in the archive, and returns to the tree", async () => {
    await editor.getByText("up").click({ modifiers: ["Alt"] });
    await expect(page.getByRole("button", { name: "Link" })).toHaveAttribute("aria-pressed", "true");
    await press("Alt+Enter");
    await expect(ada.part("title")).toHaveValue("Parent");
    await ada.menu("archive-page");
    await ada.part("archive").click();
    await ada.part("archive-dialog").getByRole("link", { name: "Child" }).click();
    await expect(ada.part("note")).toContainText("A page above this one is archived");
    await ada.menu("archive-page");
    await expect(ada.part("tree").getByRole("treeitem")).toHaveText(["Child"]);
    await ada.verified();
  });

  await test.step("every address opens the offline copy when a proxy answers 502", async () => {
    await expect(page.locator("body")).toHaveAttribute("data-offline", "ready");
    const link = page.url();
    await team.stopServer();
    const proxy = createServer((_, response) => response.writeHead(502).end("Bad Gateway"));
    await once(proxy.listen(Number(new URL(team.url).port), "127.0.0.1"), "listening");
    programs.cleanups.push(() => proxy.close().closeAllConnections());
    for (const address of [team.url, link.replace("#", "?from=mail#")]) {
      await page.goto(address);
      await expect(editor).toContainText("three");
    }
  });
});

test("one command starts a wiki and its provider, and a member audits it from the badge", async ({
  programs,
  visit,
}) => {
  test.skip(!FULL, "the auditor records for ten seconds");
  const ports = ["--port", String(await freePort()), "--provider-port", String(await freePort())];
  const command = [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", "team", ...ports];
  const server = await programs.start([...command, "--provider-program", PRODUCTION], /The wiki is at/);
  const ada = await visit(/\S+#invite=\S+/.exec(server.output)?.[0] ?? "");
  await ada.part("my-name").fill("Ada");
  await ada.page.keyboard.press("Enter");
  await ada.addPage("Plans", "Before the restart.");
  await ada.verified();
  expect(await programs.run([...command, "--export", "a.zip"])).toMatchObject({ code: 0 });
  await server.end("SIGKILL");
  // The provider stops by itself, and frees its port and its folder.
  await expect(() => server.start()).toPass();
  await ada.write("After the restart.");
  await ada.verified();

  await ada.part("badge").click();
  const [auditor] = await Promise.all([ada.context.waitForEvent("page"), ada.part("audit").click()]);
  await expect(auditor.getByTestId("trust-state")).toHaveText("key, authority, stream, chain");
  await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-result", "verified", { timeout: 60_000 });
  await expect(auditor.getByTestId("verdict-title")).toHaveText("The retained history of 1 of 1 page is verified");
  await expect(auditor.getByTestId("verdict")).toContainText(/same history that your wiki.*came from the wiki server/);
  // The page was written before the restart, in the first epoch.
  await expect(auditor.getByTestId("about")).toContainText(/Covered\s*0 to \d+ of epoch 0; 0 to/);
  await look(auditor, "wiki-audit");
  expect(auditor.url()).toMatch(/audit.html$/);
});

test("the audit is not green if the provider has lost edits that the wiki verified", async ({ team, programs }) => {
  test.skip(!FULL, "runs with --full");
  const [data, backup] = ["data", "backup"].map((name) => join(programs.folder, name));
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Contract", "We pay 100.");
  await ada.verified();
  await team.stop();
  cpSync(data, backup, { recursive: true });
  await team.start();
  await ada.write("We pay 900.");
  await ada.verified();
  await team.stop();
  rmSync(data, { recursive: true });
  cpSync(backup, data, { recursive: true });
  await team.start();
  await ada.part("badge").click();
  const [auditor] = await Promise.all([ada.context.waitForEvent("page"), ada.part("audit").click()]);
  await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-tone", /bad|wait/, { timeout: 60_000 });
  await expect(auditor.getByTestId("verdict")).toContainText(
    /less than your wiki|history.*contradict|another history|two different/,
  );
});

test("with --provider-url, text and files go through the provider's proxy", async ({ programs, visit }) => {
  test.skip(!FULL, "runs with --full");
  const [proxy, port] = [new FaultyProxy(), String(await freePort())];
  proxy.providers.push({ url: `http://127.0.0.1:${port}` } as Provider);
  programs.cleanups.push(() => proxy.close());
  const url = await proxy.listen();
  const flags = ["--port", String(await freePort()), "--provider-port", port, "--provider-url", url];
  const command = [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", "team", ...flags];
  const server = await programs.start([...command, "--provider-program", PRODUCTION], /The wiki is at/);
  const ada = await visit(/\S+#invite=\S+/.exec(server.output)?.[0] ?? "");
  await ada.part("my-name").fill("Ada");
  await ada.page.keyboard.press("Enter");
  await ada.addPage("Plans", "Through the proxy.");
  const upload = ada.context.waitForEvent("request", (request) => request.url().includes("/files/put/"));
  const file = { name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("Text") };
  await ada.choose(ada.page.getByRole("button", { name: "Attach a file" }), file);
  expect(new URL((await upload).url()).origin).toBe(url);
  await ada.verified();
  expect(await programs.run([...command, "--export", "a.zip"])).toMatchObject({ code: 0, stderr: "" });
  proxy.close();
  await expect(ada.part("badge-text")).toHaveText("Connecting");
});

test("every demo page passes axe in both themes", async ({ page, provide }) => {
  test.skip(!FULL, "runs with --full");
  const [plain, wiki] = [await provide({ writer: 5, more: ["--feed-backlog", "5"] }), await provide(WIKI)];
  const filled = { index: "record", watchtower: "item", bps: "item", chat: "groups", audit: "samples", wiki: "editor" };
  await page.emulateMedia({ reducedMotion: "reduce" });
  for (const [name, part] of Object.entries(filled)) {
    const address = `${(name === "wiki" ? wiki : plain).url}/${name}.html?name=Ada`;
    await page.goto(address);
    if (name === "bps") {
      await expect(page.getByTestId("standing")).toHaveAttribute("data-sender", "open");
      await page.getByTestId("publish-text").fill("Hello");
      await page.getByTestId("publish-send").click();
    }
    await expect(page.getByTestId(part).first()).toBeAttached();
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const { violations } = await new AxeBuilder({ page }).analyze();
      const found = violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target).join(", ")}`);
      expect.soft(found, `${address}, ${colorScheme}`).toEqual([]);
    }
  }
});

test("the recovery of a copy leaves the wiki at its --provider-url open", async ({ programs }) => {
  const [proxy, port] = [new FaultyProxy(), String(await freePort())];
  proxy.providers.push({ url: `http://127.0.0.1:${port}` } as Provider);
  programs.cleanups.push(() => proxy.close());
  const usual = ["--provider-url", await proxy.listen(), "--provider-program", PRODUCTION];
  const wiki = async (data: string, providerPort: string): Promise<string[]> => {
    const ports = ["--port", String(await freePort()), "--provider-port", providerPort];
    return [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", data, ...ports, ...usual];
  };
  const live = await programs.start(await wiki("live", port), /The wiki is at/);
  const { stdout } = await programs.run([...(await wiki("live", port)), "--backup"]);
  cpSync(join(programs.folder, "live"), join(programs.folder, "copy"), {
    recursive: true,
    filter: (path) => !path.endsWith("provider"),
  });
  cpSync(resolve(programs.folder, JSON.parse(stdout).folder), join(programs.folder, "copy/provider"), {
    recursive: true,
  });
  const recovery = await programs.run([...(await wiki("copy", String(await freePort()))), "--recover", "--yes"]);
  expect(recovery.code, recovery.stderr).toBe(0);
  const token = JSON.parse(readFileSync(join(programs.folder, "live/operator-token.json"), "utf8"));
  expect(await listStreams({ node: `http://127.0.0.1:${port}`, token })).toMatchObject([{ status: "active" }]);
  await live.end();
});
