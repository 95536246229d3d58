/** The auditor's page against trust roots, lying providers and forked ones. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import AxeBuilder from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { connect } from "remuda";
import { LIES, type Lie } from "remuda/testing/node";
import { audit } from "remuda/verify";
import { remuda, sample, samplePath } from "../../../pkg/test/audit-support.js";
import { FULL } from "../../support/machine.mjs";
import { CLASSES, copyData, infoOf, quiet, write } from "../support/auditing.js";
import type { Provider } from "../support/provider.js";
import { expect, SCREENS, test } from "../support/test.js";

test.use({ serviceWorkers: "block" });

async function shows(page: Page, result: string): Promise<void> {
  await expect(page.getByTestId("result")).toHaveAttribute("data-state", "drawn");
  await expect(page.getByTestId("verdict")).toHaveAttribute("data-result", result);
  expect((await page.getByTestId("verdict").getAttribute("data-tone")) === "good").toBe(result === "verified");
}

async function trust(page: Page, field: string, value: string): Promise<void> {
  await page.getByTestId("trust-state").click();
  await page.getByTestId(`trust-${field}`).fill(value);
  await page.getByTestId("trust-apply").click();
}

/** "0" watches until it is stopped. A violation ends a recording early. */
async function openRecorder(page: Page, { url }: Provider, seconds = "60"): Promise<void> {
  await page.goto(`${url}/audit.html`);
  await page.getByTestId("record-toggle").click();
  await page.getByTestId("record-seconds").selectOption(seconds);
}

async function download(page: Page, id: string): Promise<Buffer> {
  const [saved] = await Promise.all([page.waitForEvent("download"), page.getByTestId(id).first().click()]);
  return readFileSync(await saved.path());
}

const choose = (page: Page, ...files: Buffer[]): Promise<void> =>
  page
    .getByTestId("file")
    .setInputFiles(files.map((buffer, index) => ({ name: `${index}.audit`, mimeType: "", buffer })));

async function picture(page: Page, name: string): Promise<void> {
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 1000 });
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(width);
    await page.screenshot({ path: join(SCREENS, `audit-${name}-${width}.png`) });
  }
}

async function catches(page: Page, provider: Provider, lie: Lie): Promise<void> {
  await provider.control("lies", { lies: [lie], after: lie === "void-without-transition" ? 2 : 0 });
  await page.getByTestId("record-start").click();
  await shows(page, "violations");
  await expect(page.getByTestId("result"), lie).toContainText(LIES[lie]);
  // Only the consumer knows its own key and its group's dead letters.
  if (lie !== "foreign-holder" && lie !== "invent-dead-letter") {
    const isSigned = ["unlinked-receipt", "break-global-chain", "break-lane-chain"].includes(lie);
    await expect(page.locator(`[data-code="${LIES[lie]}"]`).first(), lie).toContainText(
      isSigned ? "could have signed this" : "anyone who held this file",
    );
  }
  await page.getByTestId("again").click();
}

test("only a trust root makes a file or a pasted object green", async ({ page, provide }) => {
  const provider = await provide({ writer: 0 });
  await page.goto(`${provider.url}/audit.html`);
  await choose(page, gzipSync(sample("honest-fast")));
  await shows(page, "unconfirmed");
  await expect(page.getByTestId("cannot-detect")).toContainText("mis-partitioning");
  await picture(page, "unconfirmed");
  await trust(page, "key", (await infoOf(provider)).providerKey);
  await shows(page, "violations");
  await trust(page, "key", "abcd");
  await expect(page.getByTestId("notice")).toContainText("must be an Ed25519 public key");
  await trust(page, "key", `0x${(await audit(sample("honest-fast"))).subject?.provider_key}`);
  await shows(page, "verified");

  await page.getByTestId("again").click();
  await page.getByTestId("paste-toggle").click();
  await page
    .getByTestId("paste-text")
    .fill((await remuda(["inspect", samplePath("honest-fast"), "--item", "6", "--hex"])).out);
  await page.getByTestId("paste-check").click();
  await shows(page, "verified");
  await expect(page.getByTestId("verdict")).toContainText("every lane proof");
  await picture(page, "pasted");
  await trust(page, "key", "");
  await shows(page, "nothing-verified");

  for (const id of ["again", "trust-state", "record-toggle", "record-more"]) await page.getByTestId(id).click();
  expect((await new AxeBuilder({ page }).analyze()).violations).toEqual([]);
  await picture(page, "forms");
});

test("a fork in a damaged file of a folder is shown and exported", async ({ page, provide }, info) => {
  await page.goto(`${(await provide({ writer: 0 })).url}/audit.html`);
  const folder = info.outputPath("recordings");
  mkdirSync(folder);
  writeFileSync(join(folder, "a.gz"), Buffer.concat([gzipSync(sample("two-histories")), Buffer.from("\n")]));
  writeFileSync(join(folder, "notes.txt"), "From Tuesday.");
  await page.getByTestId("folder").setInputFiles(folder);
  await shows(page, "violations");
  await expect(page.getByTestId("notice")).toContainText("notes.txt");
  expect((await audit(await download(page, "save-evidence"))).evidence).toMatchObject([
    { code: "evidence/checkpoint-fork" },
  ]);
});

test("every lie of a fast stream is caught", async ({ page, provide }) => {
  const provider = await provide({ control: true, lie: "inject-record", batchMs: 50 });
  await openRecorder(page, provider);
  for (const lie of [
    "inject-record",
    "withhold-record",
    "relabel-lane",
    "extra-lane",
    "unlinked-receipt",
    "wrong-key",
    "void-without-transition",
  ] as const) {
    await catches(page, provider, lie);
  }
});

test("every lie of a standard replay or floor is caught", async ({ page, provide }) => {
  const provider = await provide(quiet("standard"));
  await write(provider, "a record", 10);
  await openRecorder(page, provider);
  for (const lie of [
    "break-global-chain",
    "break-lane-chain",
    "withhold-receipt",
    "forge-receipt-key",
    "unjustified-floor",
  ] as const) {
    await catches(page, provider, lie);
  }
  await provider.control("collect", { keepMs: 0 });
  await catches(page, provider, "wrong-anchor");

  await provider.control("lies", { lies: ["regress-floor"], after: 0 });
  await page.getByTestId("record-start").click();
  await expect(page.getByTestId("watch-log")).toContainText("expired");
  await page.getByTestId("watch-stop").click();
  const first = await download(page, "save-recording");
  await provider.control("chain", { operation: "advance" });
  await page.getByTestId("again").click();
  await page.getByTestId("record-start").click();
  await choose(page, first, await download(page, "save-recording"));
  await expect(page.locator(`[data-code="${LIES["regress-floor"]}"]`).first()).toBeVisible();
});

test("every lie about a group or its dead letters is caught", async ({ page, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(quiet("standard"));
  const lane = (await infoOf(provider)).lanes[0].id;
  const client = await connect(provider.url);
  await write(provider, "a job", 3);
  await openRecorder(page, provider);
  await page.getByTestId("record-more").click();
  await page.getByTestId("record-lanes").fill(lane);
  const createGroup = async (source: string): Promise<string> => {
    const group = Buffer.from(crypto.getRandomValues(new Uint8Array(32))).toString("hex");
    const times = {
      visibilityTimeoutMs: 600_000n,
      maxVisibilityMs: 600_000n,
      recordDeadlineMs: 3_600_000n,
      deadLetterTtlMs: 3_600_000n,
    };
    await client.createGroup({
      lane,
      group,
      start: 0n,
      mode: "concurrent",
      maxInFlight: 8,
      maxAttempts: 5,
      retentionPinUntilMs: 0n,
      ...times,
    });
    await page.getByTestId("record-group").fill(group);
    await page.getByTestId("record-source").selectOption(source);
    return group;
  };
  try {
    for await (const delivery of client.group({ lane, group: await createGroup("dead-letters") })) {
      await delivery.reject("00".repeat(32));
      break;
    }
    for (const lie of ["stray-dead-letter", "forge-dead-letter", "invent-dead-letter"] as const)
      await catches(page, provider, lie);
    for (const lie of [
      "forge-lease",
      "fork-group",
      "skip-attempt",
      "reuse-queue-position",
      "foreign-holder",
    ] as const) {
      await createGroup("group");
      await catches(page, provider, lie);
    }
  } finally {
    await client.close();
  }
});

/** Watches until a part with records is stored, and audits what is stored. */
async function watchOnce(page: Page, provider: Provider): Promise<void> {
  await openRecorder(page, provider, "0");
  await trust(page, "node", provider.url);
  await page.getByTestId("record-start").click();
  await expect(page.getByTestId("watch-count")).toContainText("checked", { timeout: 60_000 });
  await write(provider, provider.url, 3);
  await expect(page.getByTestId("watch-count")).toHaveText(/^[1-9]/);
  await page.getByTestId("watch-stop").click();
  await shows(page, "verified");
}

for (const kind of CLASSES) {
  test(`a ${kind} provider forked between two browsers is convicted from their recordings`, async ({
    page,
    browser,
    provide,
  }) => {
    test.skip(kind === "fast" && !FULL, "runs with --full");
    const [left, right] = [await provide(quiet(kind)), await provide(quiet(kind))];
    await copyData(left, right);
    const other = await browser.newPage();
    await Promise.all([watchOnce(page, left), watchOnce(other, right)]);
    await choose(page, await download(page, "save-recording"), await download(other, "save-recording"));
    await other.close();
    await expect(page.getByTestId("split-view").first()).toBeVisible();
    await expect(page.getByTestId("verdict-title")).toHaveText("The provider signed two different histories");
    const evidence = await audit(await download(page, "save-evidence"), {
      trust: { providerKey: (await infoOf(left)).providerKey },
    });
    expect(evidence.blame.contradictions).toMatchObject([{ items: [0, 1] }]);
    if (kind === "fast") return picture(page, "split-view");

    await watchOnce(page, left);
    await expect(page.getByTestId("watch-log"), "a reload resumes the watch").toContainText("from record");
    await expect(page.getByTestId("show-file")).toHaveCount(2);
    expect((await download(page, "save-recording")).toString("latin1").match(/CBQSAUD1/g)).toHaveLength(2);
  });
}
