/** The auditor in the installed package judges the wiki's evidence from the disk, and agrees with the wiki. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { mergeTests } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { expect, test as withPrograms } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { WIKI, test as withMembers } from "../support/wiki.js";

const test = mergeTests(withPrograms, withMembers);

const LIES = [
  ["unlinked-receipt", "provider", "The provider signed a broken history", "Only the provider could have signed this"],
  ["withhold-record", "unattributed", "1 violation found", "or anyone who held this file"],
];

test("evidence saved after a lie has stopped is judged by file://", async ({
  programs,
  provide,
  join: enter,
  visit,
}) => {
  test.skip(!FULL, "runs with --full");
  const succeed = async (...command: string[]): Promise<string> => {
    const { code, stdout, stderr } = await programs.run(command, { npm_config_cache: join(programs.folder, "cache") });
    expect(code, stderr).toBe(0);
    return stdout.trim();
  };
  const tarball = await succeed(process.execPath, join(ROOT, "pkg/scripts/pack.mjs"), "--out", programs.folder);
  writeFileSync(join(programs.folder, "package.json"), "{}");
  await succeed("npm", "install", "--offline", "--no-audit", tarball);
  const auditor = await visit("about:blank");
  const requests: string[] = [];
  auditor.context.on("request", (request) => requests.push(request.url()));
  await auditor.context.setOffline(true);
  const address = pathToFileURL(join(programs.folder, "node_modules/remuda/dist/auditor.html")).href;

  for (const [lie, blame, title, words] of LIES) {
    const provider = await provide(WIKI);
    const ada = await enter(provider, "Ada");
    await ada.write("This one is true.");
    await ada.verified();
    await provider.control("lies", { lies: [lie], after: 0 });
    await ada.write("This one is not.");
    await expect(ada.part("alarm")).toHaveAttribute("data-blame", blame);
    await provider.control("lies", { lies: [], after: 0 });
    await ada.part("alarm").getByRole("button", { name: "Dismiss" }).click();
    await ada.page.reload();
    await ada.connected();
    await ada.part("badge").click();
    await ada.part("reopen-alarm").click();
    await ada.page.keyboard.press("Escape");
    await expect(ada.part("alarm")).toContainText(words);
    await look(ada.page, `alarm-${blame}`);
    const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.part("evidence").click()]);
    const { providerKey } = await (await fetch(`${provider.url}/demo/info`)).json();
    await provider.end("SIGTERM");

    await auditor.page.goto(address);
    await look(auditor.page, "auditor-file");
    await auditor.part("trust").locator("summary").click();
    await auditor.part("trust-key").fill(providerKey);
    await auditor.part("trust-apply").click();
    await auditor.part("file").setInputFiles(await download.path());
    await expect(auditor.part("verdict-title")).toHaveText(title);
    await expect(auditor.part("verdict")).toContainText(words);
    await expect(auditor.part("finding").first().getByTestId("shown-item")).toContainText("last sequence: ");
    await expect(auditor.part("result")).not.toContainText(/Some\(|\w \{/);
    await look(auditor.page, `auditor-${blame}`);
    await ada.page.close();
  }
  await auditor.part("again").click();
  await auditor.part("file").setInputFiles(join(ROOT, "www/public/samples/feed-equivocation.audit"));
  await expect(auditor.part("verdict-title")).toHaveText("The publisher signed two things that exclude each other");
  expect(requests.filter((url) => url !== address && !/^(blob|data):/.test(url))).toEqual([]);
});
