/** The time from a reload to the page's text, in a wiki with 20 private spaces and 50 shared pages and in one with none. */
import { join } from "node:path";
import type { Request } from "@playwright/test";
import { freePort } from "../support/ports.js";
import { PRODUCTION } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import { markTextShown } from "../support/text-shown.js";
import type { Member } from "../support/wiki.js";
import { addPageIn, call, createSpace } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

const SPACES = 20;
const SHARED = 50;
const ROUNDS = 11;
const WAIT = { timeout: 180_000 };

const median = (values: number[]): number => values.sort((left, right) => left - right)[values.length >> 1];

/** The tab has finished its work in the background before and after, so the time includes closing it. */
async function reload(member: Member, address: string): Promise<{ ms: number; requests: number }> {
  const { page } = member;
  await page.goto(address);
  // Only the wiki with spaces changes its page here. That work is no part of a reload.
  await member.sees("Some text.");
  await page.waitForTimeout(1_000);
  const sent: Request[] = [];
  const note = (request: Request): unknown => sent.push(request);
  page.on("request", note);
  await page.reload();
  await expect(page.locator("body")).toHaveAttribute("data-offline", "ready", WAIT);
  await member.sees("Some text.");
  await page.waitForTimeout(2_000);
  page.off("request", note);
  const ms = await page.evaluate(() => performance.getEntriesByName("text-shown")[0].startTime);
  const startMs = await page.evaluate(() => performance.timeOrigin);
  const offsets = sent.map((request) => request.timing().startTime - startMs);
  return { ms, requests: offsets.filter((offset) => offset >= 0 && offset < ms).length };
}

test("wiki spaces", async ({ programs, visit }) => {
  const startWiki = async (data: string): Promise<Member> => {
    const ports = ["--port", `${await freePort()}`, "--provider-port", `${await freePort()}`];
    const flags = ["--data", data, ...ports, "--provider-program", PRODUCTION];
    const server = await programs.start(
      [process.execPath, join(ROOT, "www/server/main.mjs"), ...flags],
      /The wiki is at/,
    );
    const member = await visit(/\S+#invite=\S+/.exec(server.output)[0].replace("#", "?name=Ada#"));
    await member.connected();
    const buffer = Buffer.from("Some text.");
    const files = Array.from({ length: SHARED }, (_, at) => ({ name: `${at}.md`, mimeType: "text/markdown", buffer }));
    await member.choose(member.part("first-import"), files);
    await expect(member.part("note")).toContainText("Imported", WAIT);
    await expect(member.part("badge-text")).toHaveText("Saved", WAIT);
    await markTextShown(member.page, "Some text.");
    return member;
  };
  const plain = await startWiki("plain");
  const full = await startWiki("full");
  const shared = full.page.url();
  for (const item of await full.part("tree").getByRole("treeitem").all())
    await call(full, "POST", "spaces/wiki/shares", { page: await item.getAttribute("data-lane"), lifeMs: null });
  expect((await (await call(full, "GET", "spaces/wiki/shares")).json()).shares).toHaveLength(SHARED);
  for (let number = 0; number < SPACES; number++) {
    await createSpace(full, `Space ${number}`);
    await addPageIn(full, `Space ${number}`, `Page ${number}`, "Some text.");
  }
  await full.verified();

  const cases = [
    { name: "no space", member: plain, address: plain.page.url(), reloads: [] },
    { name: `${SPACES} spaces, a shared page`, member: full, address: shared, reloads: [] },
    { name: `${SPACES} spaces, a private page`, member: full, address: full.page.url(), reloads: [] },
  ];
  for (let round = 0; round < ROUNDS; round++)
    for (const { member, address, reloads } of cases) reloads.push(await reload(member, address));
  for (const { name, reloads } of cases) {
    console.log(`bench: wiki, reload with ${name} = ${median(reloads.map(({ ms }) => ms)).toFixed(0)} ms`);
    console.log(`bench: wiki, before the text with ${name} = ${median(reloads.map((it) => it.requests))} requests`);
  }
});
