/** Writes `fixtures/$REMUDA_RELEASE` with the code of this checkout. See `fixtures/README.md`. */
import { spawnSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type {} from "../pages/release/main.js";
import { DEMO_PAGES, PAGES } from "../support/pages.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import { Member, WIKI } from "../support/wiki.js";
import { captureChanges } from "./changes.js";
import { captureCluster } from "./cluster.js";
import { test } from "./deployment.js";
import { captureDev } from "./dev.js";
import { captureErasures } from "./erasures.js";
import { captureExports } from "./exports.js";
import { FIXTURES, restoreFixture, SCENARIOS, type ScenarioName, saveFixture, UPGRADES, WIKI_TEXT } from "./fixture.js";
import { captureHeldAppends } from "./held-appends.js";
import { captureHost } from "./host.js";
import { captureLargeDocuments } from "./large-documents.js";
import { useTestKeys } from "./profile.js";
import { captureQueuedFiles } from "./queued-files.js";
import { captureRust } from "./rust.js";
import { captureRustChat } from "./rust-chat.js";
import { captureSignOuts } from "./sign-outs.js";
import { captureSuccessor } from "./successor.js";
import { captureTeamWiki } from "./team-wiki.js";
import { captureTenants } from "./tenants.js";
import { captureUptime } from "./uptime.js";
import { captureWikiBlocks } from "./wiki-blocks.js";
import { captureWikiMerge } from "./wiki-merge.js";
import { captureWikiSpaces } from "./wiki-spaces.js";
import { captureWikiThreads } from "./wiki-threads.js";

const release = process.env.REMUDA_RELEASE;
if (!release) throw new Error("Set REMUDA_RELEASE to the name of the release to capture.");

test.use({ serviceWorkers: "block" });

for (const name of Object.keys(SCENARIOS) as ScenarioName[]) {
  test(name, async ({ page, provide }) => {
    const provider = await provide({
      writer: 0,
      control: true,
      pages: await useTestKeys(page, PAGES),
      more: SCENARIOS[name],
    });
    // Range reads would fill the gap that this fixture must hold.
    if (name === "fast") await page.context().route("**/range", (route) => route.fulfill({ status: 404 }));
    await page.exposeFunction("crashProvider", async () => {
      await provider.end("SIGKILL");
      await provider.start();
    });
    await page.goto(`${provider.url}/release.html`);
    await page.evaluate((name) => window.release.write(name), name);
    const expected = await page.evaluate((name) => window.release.read(name), name);
    await saveFixture(join(FIXTURES, release, name), page, provider, expected);
  });
}

for (const [name, earlier] of Object.entries(UPGRADES) as [ScenarioName, string][]) {
  test(`upgraded ${name}`, async ({ page, provide }) => {
    const options = { writer: 0, control: true, pages: await useTestKeys(page, PAGES), more: SCENARIOS[name] };
    const { provider } = await restoreFixture(join(FIXTURES, earlier, name), page, provide, options);
    await page.goto(`${provider.url}/release.html`);
    const expected = await page.evaluate((name) => window.release.read(name), name);
    await saveFixture(join(FIXTURES, release, `upgraded-${name}`), page, provider, expected);
  });
}

test("wiki", async ({ context, page, provide }) => {
  const provider = await provide({ ...WIKI, pages: await useTestKeys(page, DEMO_PAGES) });
  const member = new Member(context, page);
  await page.goto(`${provider.url}/wiki.html?name=Author&database=wiki`);
  await member.connected();
  await member.write(WIKI_TEXT.sent);
  await member.verified();
  await provider.control("link", { offline: true, cut: true });
  await expect(member.part("badge")).not.toHaveAttribute("data-tone", "good");
  await member.write(WIKI_TEXT.unsent);
  // The page has no signal for "queued". The reload proves that the wait was long enough.
  await page.waitForTimeout(2_000);
  await page.reload();
  await member.sees(WIKI_TEXT.unsent);
  await saveFixture(join(FIXTURES, release, "wiki"), page, provider, {});
});

test("host", ({ deploy }) => captureHost(join(FIXTURES, release, "host"), deploy));

test("cluster", ({ deploy }) => captureCluster(join(FIXTURES, release, "cluster"), deploy));

test("tenants in a folder", ({ deploy }) => captureTenants(join(FIXTURES, release, "tenants"), deploy, "provider"));

test("tenants on PostgreSQL", ({ deploy }) =>
  captureTenants(join(FIXTURES, release, "tenants-cluster"), deploy, "database"));

test("changes in a folder", ({ deploy }) => captureChanges(join(FIXTURES, release, "changes"), deploy, "provider"));

test("changes on PostgreSQL", ({ deploy }) =>
  captureChanges(join(FIXTURES, release, "changes-cluster"), deploy, "database"));

test("wiki merge", ({ deploy }) => captureWikiMerge(join(FIXTURES, release, "wiki-merge"), deploy, "block"));

test("wiki strays", ({ deploy }) => captureWikiMerge(join(FIXTURES, release, "wiki-strays"), deploy, "words"));

test("wiki spaces", ({ deploy }) => captureWikiSpaces(join(FIXTURES, release, "wiki-spaces"), deploy));

test("wiki blocks", ({ deploy }) => captureWikiBlocks(join(FIXTURES, release, "wiki-blocks"), deploy));

test("queued files", ({ deploy }) => captureQueuedFiles(join(FIXTURES, release, "queued-files"), deploy));

test("held appends", ({ deploy }) => captureHeldAppends(join(FIXTURES, release, "held-appends"), deploy));

test("rust", ({ deploy }) => captureRust(join(FIXTURES, release, "rust"), deploy));

test("rust chat", ({ deploy }) => captureRustChat(join(FIXTURES, release, "rust-chat"), deploy));

test("erasures", ({ deploy }) => captureErasures(join(FIXTURES, release, "erasures"), deploy));

test("sign outs", ({ deploy }) => captureSignOuts(join(FIXTURES, release, "sign-outs"), deploy));

test("successor", ({ deploy }) => captureSuccessor(join(FIXTURES, release, "successor"), deploy));

test("wiki threads", ({ deploy }) => captureWikiThreads(join(FIXTURES, release, "wiki-threads"), deploy));

test("exports", ({ deploy }) => captureExports(join(FIXTURES, release, "exports"), deploy));

test("uptime", ({ deploy }) => captureUptime(join(FIXTURES, release, "uptime"), deploy));

test("large documents", ({ deploy }) => {
  test.slow();
  return captureLargeDocuments(join(FIXTURES, release, "large-documents"), deploy);
});

test("dev", ({ deploy }) => captureDev(join(FIXTURES, release, "dev"), deploy));

test("team wiki", ({ deploy }) => captureTeamWiki(join(FIXTURES, release, "team-wiki"), deploy));

test("audit and evidence files", () => {
  const honest = ["honest-fast", "honest-standard", "honest-group", "honest-snapshot"];
  for (const name of [...honest, "two-receipts", "feed-equivocation", "broadcast-contradiction"]) {
    const file = join(FIXTURES, release, "audits", `${name}.audit`);
    cpSync(join(ROOT, "www/public/samples", `${name}.audit`), file, { errorOnExist: true, force: false });
    const { stdout, status } = spawnSync(process.execPath, ["pkg/bin/remuda.mjs", "audit", file, "--json"], {
      cwd: ROOT,
    });
    expect(status).toBe(honest.includes(name) ? 4 : 1);
    writeFileSync(`${file}.json`, stdout);
  }
});
