/** The auditor's page takes the keys and the files in the form in which an auditor has them. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import type { Page } from "@playwright/test";
import { connect } from "remuda";
import { auditExport } from "remuda/inspect";
import { gzipForms, remuda } from "../../../pkg/test/audit-support.js";
import { look } from "../support/look.js";
import { ROOT } from "../support/root.js";
import { expect, test } from "../support/test.js";

test.use({ serviceWorkers: "block" });

const AUDITOR = pathToFileURL(join(ROOT, "pkg/dist/auditor.html")).href;
const sample = (name: string): Buffer => readFileSync(join(ROOT, "www/public/export-samples", name));
const KEYS = JSON.parse(String(sample("keys.json")));
const LINE = `  --stream ${KEYS.streamId} --provider-key ${KEYS.providerKey} --authority ${KEYS.authority}\n`;

const file = (name: string, content: Buffer | string) => ({ name, mimeType: "", buffer: Buffer.from(content) });

async function shows(page: Page, result: string): Promise<void> {
  await expect(page.getByTestId("result")).toHaveAttribute("data-state", "drawn");
  await expect(page.getByTestId("verdict")).toHaveAttribute("data-result", result);
}

test("the owner's line confirms a gzipped export, pasted or as a file", async ({ page }) => {
  const part = page.getByTestId.bind(page);
  const ways = [
    () => part("trust-line").fill(LINE),
    () => part("trust-key").fill(LINE),
    async () => {
      await part("trust-line-file").setInputFiles(file("keys.txt", `Saved “year.export”.\n${LINE}`));
      await expect(part("trust-line")).toHaveValue(/--authority/);
      await look(page, "audit-key-line");
    },
  ];
  for (const giveLine of ways) {
    await page.goto(AUDITOR);
    await part("file").setInputFiles(file("year.export.gz", gzipSync(sample("first-year.export"))));
    await shows(page, "unconfirmed");
    await part("confirm-signer").click();
    await giveLine();
    await part("trust-apply").click();
    await shows(page, "verified");
    await expect(part("trust-state")).toHaveText("key, authority, stream");
  }
  await part("trust-state").click();
  await part("trust-line").fill("--stream aa");
  await part("trust-apply").click();
  await expect(part("notice")).toContainText("no --provider-key");
  await part("trust-line").fill(LINE.replace(KEYS.streamId, "11".repeat(32)));
  await part("trust-apply").click();
  await shows(page, "violations");
});

test("a line of keys is read as a mail or an editor has left it", async ({ page }) => {
  const part = page.getByTestId.bind(page);
  const mailed = `${LINE.trim().replace(/.{60}/g, "$&\r\n> ")}.\r\n`;
  const ways = [
    () => part("trust-line").fill(mailed),
    () => part("trust-key").fill(mailed),
    async () => {
      await part("file").setInputFiles(file("keys.txt", `\ufeff${mailed}`));
      await expect(part("notice")).toContainText("Found keys");
    },
  ];
  for (const giveLine of ways) {
    await page.goto(AUDITOR);
    await part("file").setInputFiles(file("year.export", sample("first-year.export")));
    await part("confirm-signer").click();
    await giveLine();
    await part("trust-apply").click();
    await shows(page, "verified");
    await expect(part("trust-state")).toHaveText("key, authority, stream");
  }
});

test("every form of gzip has the same report in the page as in Node", async ({ page }) => {
  const part = page.getByTestId.bind(page);
  await page.goto(AUDITOR);
  await part("trust-state").click();
  await part("trust-line").fill(LINE);
  await part("trust-apply").click();
  for (const { name, bytes } of gzipForms(sample("second-year.export"))) {
    await part("file").setInputFiles(file(name, bytes));
    await expect(part("verdict")).toContainText(name);
    const [download] = await Promise.all([page.waitForEvent("download"), part("save-report").click()]);
    const { result, entries, problems } = await auditExport(new File([bytes], name), { trust: KEYS });
    const shown = JSON.parse(readFileSync(await download.path(), "utf8"));
    expect.soft(shown, name).toMatchObject({ result, entries, problems });
  }
});

test("a folder's exports are compared, and its keys count only once they are applied", async ({ page }, info) => {
  const part = page.getByTestId.bind(page);
  const folder = info.outputPath("plant");
  mkdirSync(folder);
  writeFileSync(join(folder, "old"), gzipSync(sample("first-year.export")));
  writeFileSync(join(folder, "new.export"), sample("second-year.export"));
  writeFileSync(join(folder, "keys.txt"), LINE);
  writeFileSync(join(folder, "notes.txt"), "From Tuesday.");
  await page.goto(AUDITOR);
  await part("folder").setInputFiles(folder);
  await shows(page, "unconfirmed");
  await expect(part("notice")).toHaveText(/Found keys in plant\/keys.txt.*Skipped 1 file.*notes.txt/);
  await look(page, "audit-folder");
  await part("trust-key").fill(KEYS.providerKey);
  await part("trust-apply").click();
  await expect(part("trust-state"), "the auditor's own key replaces the offered line").toHaveText("key");
  await part("file").setInputFiles(join(folder, "keys.txt"));
  await part("trust-line-apply").click();
  await shows(page, "verified");
  await expect(part("verdict")).toContainText('"plant/new.export" continues "plant/old');
  await expect(part("verdict-title")).toContainText("unchanged since");

  writeFileSync(join(folder, "new.export"), sample("rewritten.export"));
  await part("folder").setInputFiles(folder);
  await shows(page, "violations");
});

test("each honest sample is green with one click, and its key confirms no other file", async ({ page, provide }) => {
  const part = page.getByTestId.bind(page);
  await page.goto(`${(await provide({ writer: 0 })).url}/audit.html`);
  const honest = page.locator('button[data-family="honest"]');
  await expect(honest).toHaveCount(5);
  for (const button of await honest.all()) {
    await button.click();
    await shows(page, "verified");
    await expect(part("verdict")).toHaveAttribute("data-tone", "good");
    await expect(part("result")).toContainText(/The sample|came with this sample/);
    await part("again").click();
  }
  await part("file").setInputFiles(join(ROOT, "www/public/samples/honest-fast.audit"));
  await shows(page, "unconfirmed");
});

test("an item is copied into the form for a receipt or proof", async ({ page, provide, context, browserName }) => {
  const part = page.getByTestId.bind(page);
  const openCheckpoint = async (): Promise<void> => {
    await part("items-panel").locator("> summary").click();
    await part("items").locator("summary").nth(6).click();
  };
  const check = async (): Promise<void> => {
    await part("items").getByTestId("item-to-paste").click();
    await expect(part("paste-text")).toBeFocused();
    await part("paste-check").click();
    await expect(part("verdict")).toContainText("Pasted lane proof");
  };
  await page.goto(`${(await provide({ writer: 0 })).url}/audit.html`);
  await page.locator('[data-file="honest-fast.audit"]').click();
  await shows(page, "verified");
  await openCheckpoint();
  await page.setViewportSize({ width: 390, height: 800 });
  await part("items").getByTestId("item-to-paste").focus();
  await look(page, "audit-item");
  await check();
  await shows(page, "verified");
  await expect(part("verdict")).toContainText("came with this sample");

  await part("file").setInputFiles(join(ROOT, "www/public/samples/honest-fast.audit"));
  await shows(page, "unconfirmed");
  await openCheckpoint();
  if (browserName === "chromium") {
    await context.grantPermissions(["clipboard-read", "clipboard-write"]);
    await part("items").getByTestId("item-copy").click();
    await expect(part("items")).toContainText("Copied.");
    expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(await part("paste-text").inputValue());
  }
  await check();
  await shows(page, "nothing-verified");
});

test("a sample's pasted anchor has the sample's verdict, whatever the trust root", async ({ page, provide }) => {
  const part = page.getByTestId.bind(page);
  await page.goto(`${(await provide({ writer: 0 })).url}/audit.html`);
  await part("trust-state").click();
  for (const id of ["trust-key", "trust-application"]) await part(id).fill(KEYS.providerKey);
  await part("trust-apply").click();
  const copied = new Map<string, string>();
  for (const [name, result] of [
    ["honest-snapshot.audit", "verified"],
    ["altered-snapshot.audit", "violations"],
  ] as const) {
    await page.locator(`[data-file="${name}"]`).click();
    await shows(page, result);
    await part("items-panel").locator("> summary").click();
    await part("items").locator("summary").first().click();
    await part("items").getByTestId("item-to-paste").click();
    copied.set(result, await part("paste-text").inputValue());
  }
  for (const [result, text] of copied) {
    await part("paste-text").fill(text);
    await part("paste-check").click();
    await expect(part("verdict")).toContainText("Pasted snapshot anchor");
    await shows(page, result);
    await expect(part("verdict")).toContainText(result === "verified" ? "came with this sample" : "hash");
    await part("again").click();
  }
});

test("the page takes the command's output, and shows the names of all lanes", async ({ page, provide }, info) => {
  const part = page.getByTestId.bind(page);
  const { url } = await provide({ writer: 0 });
  const client = await connect(url);
  await (await client.append({ lane: "inspections", payload: "pass" })).durable;
  await client.close();
  const path = info.outputPath("all.export");
  const { code, out, err } = await remuda(["export", url, "--all", "--lanes", "inspections", "--out", path]);
  expect(code, err).toBe(0);
  await page.goto(AUDITOR);
  await part("trust-state").click();
  await part("trust-line").fill(out);
  await part("trust-apply").click();
  await part("file").setInputFiles(path);
  await shows(page, "verified");
  await expect(part("verdict")).toContainText("All lanes of the stream");
  await expect(part("entry")).toHaveText([/inspections.*pass/]);
});
