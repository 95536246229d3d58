/** The auditor reads an export from the disk, and its screen, its saved report and its print agree. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { look } from "../support/look.js";
import { ROOT } from "../support/root.js";
import { expect, SCREENS, test } from "../support/test.js";

const VECTORS: { name: string; file: string; earlier: string; trust: Record<string, string> }[] = JSON.parse(
  readFileSync(join(ROOT, "pkg/test/vectors/exports.json"), "utf8"),
);

test("an export shows its entries and a report of one page, by file:// and offline", async ({
  page,
  context,
  browserName,
}) => {
  const { file, trust } = VECTORS.find(({ name }) => name === "fast-signed-terms") as (typeof VECTORS)[number];
  const part = page.getByTestId.bind(page);
  const open = (hex: string): Promise<void> =>
    part("file").setInputFiles({ name: "plant.export", mimeType: "", buffer: Buffer.from(hex, "hex") });
  const saved = async (id: string): Promise<string> => {
    const [download] = await Promise.all([page.waitForEvent("download"), part(id).click()]);
    return readFileSync(await download.path(), "utf8");
  };
  const expectResult = async (result: string): Promise<void> => {
    await expect(part("verdict")).toHaveAttribute("data-result", result);
    const report = JSON.parse(await saved("save-report"));
    expect(report).toMatchObject({ result, headline: await part("verdict-title").textContent() });
    await expect(part("report").locator("li")).toHaveText([...report.proven, ...report.notProven]);
  };
  await context.setOffline(true);
  await page.goto(pathToFileURL(join(ROOT, "pkg/dist/auditor.html")).href);
  await open(file);
  await expectResult("unconfirmed");
  await part("confirm-signer").click();
  await part("trust-key").fill(trust.providerKey);
  await part("trust-authority").fill(trust.authority);
  await part("trust-source").fill("A letter from the plant’s owner");
  await part("trust-apply").click();
  await expectResult("verified");
  await expect(part("report")).toContainText("A letter from the plant’s owner");
  await expect(part("entry")).toHaveText([/alice.*Signed.*Stored.*"pump":1/, /bob.*<img src=x>/]);
  await look(page, "export");
  await part("entry-search").fill("ALICE pump");
  await expect(part("entry")).toHaveCount(1);
  expect(await saved("save-csv")).toContain(`"'=1+1 <img src=x>`);
  if (browserName === "chromium") {
    const pdf = await page.pdf({ path: `${SCREENS}/export-report.pdf` });
    expect(pdf.toString("latin1").match(/\/Type \/Page\b/g)).toHaveLength(1);
  }
  await part("again").click();
  await open(file.slice(0, -600));
  await expectResult("incomplete");
});

test("erasures are in the headline, the entries, the CSV and the printed report", async ({ page }) => {
  const { file, earlier, trust } = VECTORS.find(({ name }) => name === "fast-erased") as (typeof VECTORS)[number];
  const part = page.getByTestId.bind(page);
  const chosen = (name: string, hex: string) => ({ name, mimeType: "", buffer: Buffer.from(hex, "hex") });
  await page.goto(pathToFileURL(join(ROOT, "pkg/dist/auditor.html")).href);
  await part("file").setInputFiles(chosen("this-year.export", file));
  await part("confirm-signer").click();
  await part("trust-key").fill(trust.providerKey);
  await part("trust-erasure").fill(trust.erasureKey);
  await look(page, "export-erased-trust");
  await part("trust-apply").click();
  await expect(part("verdict-title")).toContainText("Verified: 4 entries, 2 erased by the owner");
  await part("earlier-file").setInputFiles(chosen("last-year.export", earlier));
  await expect(part("erased-since").getByTestId("entry")).toHaveText([/Erased .*pump 3/, /Erased .*hunter2/]);
  await expect(part("entries").getByText("Erased by the owner")).toHaveCount(2);
  await look(page, "export-erased");
  const [download] = await Promise.all([page.waitForEvent("download"), part("save-csv").click()]);
  expect(readFileSync(await download.path(), "utf8")).toMatch(/"erased","Erased by the owner.*"note","Entry 3 /s);
  await page.emulateMedia({ media: "print" });
  await expect(part("report").getByText(/Entry 3 of "last-year.export".*hunter2/)).toBeVisible();
});

test("a rewritten log fails beside last year's export, as a sample and as chosen files", async ({ page, provide }) => {
  const part = page.getByTestId.bind(page);
  const path = (name: string): string => join(ROOT, `www/public/export-samples/${name}.export`);
  const provider = await provide({ writer: 0 });
  await page.goto(`${provider.url}/audit.html`);
  await part("export-sample").first().click();
  await expect(part("verdict-title")).toContainText("3 entries, unchanged since");
  await part("again").click();
  await look(page, "export-samples");
  await part("export-sample").getByText("A rewritten log").click();
  await expect(part("verdict")).toContainText(/Failed.*entry 2.*cracked valve/);
  await look(page, "export-rewritten");

  await part("again").click();
  await part("file").setInputFiles(path("rewritten"));
  await expect(part("verdict")).toContainText("Keep this file");
  await part("earlier-file").setInputFiles(path("first-year"));
  await expect(part("verdict")).toHaveAttribute("data-result", "violations");
  await part("again").click();
  await part("file").setInputFiles([path("rewritten"), path("second-year")]);
  await expect(part("verdict-title")).toHaveText('Failed: "rewritten.export" differs from "second-year.export"');
});

test("a damaged year is named, the next keeps its verdict, and the CSV says that the audit failed", async ({
  page,
}) => {
  const part = page.getByTestId.bind(page);
  const sample = (name: string): Buffer => readFileSync(join(ROOT, "www/public/export-samples", name));
  const { providerKey, authority } = JSON.parse(String(sample("keys.json")));
  const keys = Buffer.from(`--provider-key ${providerKey} --authority ${authority}`);
  const first = sample("first-year.export");
  const changed = Buffer.from(first);
  changed[changed.length >> 1] ^= 1;
  for (const [buffer, title] of [
    [first.subarray(0, -300), 'Incomplete: "old.export" is damaged'],
    [changed, 'Failed: "old.export" is damaged'],
  ] as const) {
    await page.goto(pathToFileURL(join(ROOT, "pkg/dist/auditor.html")).href);
    await part("file").setInputFiles([
      { name: "keys.txt", mimeType: "", buffer: keys },
      { name: "new.export", mimeType: "", buffer: sample("second-year.export") },
      { name: "old.export", mimeType: "", buffer },
    ]);
    await part("trust-apply").click();
    await expect(part("verdict-title")).toHaveText(title);
    await expect(part("verdict")).toContainText('"new.export" itself is verified, with 3 entries.');
    await expect(part("verdict")).not.toContainText(/wrong order|gap|restart/);
  }
  await look(page, "export-damaged-year");
  const [download] = await Promise.all([page.waitForEvent("download"), part("save-csv").click()]);
  const csv = readFileSync(await download.path(), "utf8");
  expect(csv).toMatch(/"note","Failed: .*"signed \(export failed\)"/s);
  expect(csv).not.toMatch(/verified/i);
});
