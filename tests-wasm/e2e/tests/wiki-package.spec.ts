/** The wiki's own tarball runs with one command, without a checkout or a registry. */
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { mergeTests } from "@playwright/test";
import { BlobWriter, TextReader, ZipWriter } from "@zip.js/zip.js";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { expect, PRODUCTION, test as withPrograms } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { test as withMembers } from "../support/wiki.js";
import { joinAsReader } from "../support/wiki-remains.js";
import { beginMove, createSpace, MOVE, section } from "../support/wiki-spaces.js";

const test = mergeTests(withPrograms, withMembers);

/** Handbook has seven chapters, and each of those has six notes. */
async function handbook(): Promise<Buffer> {
  const zip = new ZipWriter(new BlobWriter(), { useWebWorkers: false });
  const paths = ["Handbook"];
  for (let chapter = 1; chapter <= 7; chapter++) {
    paths.push(`Handbook/Chapter ${chapter}`);
    for (let note = 1; note <= 6; note++) paths.push(`Handbook/Chapter ${chapter}/Note ${chapter}-${note}`);
  }
  for (const path of paths) await zip.add(`${path}.md`, new TextReader(`Secret of ${basename(path)}.`));
  return Buffer.from(await (await zip.close()).arrayBuffer());
}

test("npx starts the wiki from its tarball, which exports it and moves 50 pages", async ({ programs, visit }) => {
  test.setTimeout(500_000);
  test.skip(!FULL, "runs with --full");
  const succeed = async (command: string[], env = {}): Promise<string> => {
    const { code, stdout, stderr } = await programs.run(command, env);
    expect(code, stderr).toBe(0);
    return stdout.trim();
  };
  const system = process.platform === "darwin" ? "apple-darwin" : "unknown-linux-gnu";
  const target = `${process.arch === "arm64" ? "aarch64" : "x86_64"}-${system}`;
  const pack = (script: string, ...args: string[]) =>
    succeed([process.execPath, join(ROOT, script), "--out", programs.folder, ...args]);
  const parts = await pack("pkg/scripts/pack.mjs", "--strip", target, dirname(PRODUCTION));
  const tarball = await pack("www/scripts/pack.mjs", ...parts.split("\n"));

  const env = { npm_config_cache: join(programs.folder, "cache"), npm_config_offline: "true" };
  const flags = ["--data", "team", "--port", String(await freePort()), "--provider-port", String(await freePort())];
  expect(await succeed(["npx", "--yes", `./${basename(tarball)}`, "--help"], env)).toContain("Usage: remuda-wiki");
  // Each call of npx unpacks the tarball again, and a killed one leaves its child running. So the test starts the program itself.
  const installs = join(env.npm_config_cache, "_npx");
  const program = join(installs, ...readdirSync(installs), "node_modules/.bin/remuda-wiki");
  const server = await programs.start([program, ...flags], /The wiki is at/);
  const ada = await visit(/\S+#invite=\S+/.exec(server.output)?.[0] ?? "");
  await ada.part("my-name").fill("Ada");
  await ada.page.keyboard.press("Enter");
  await ada.addPage("Plans", "From the tarball.");
  await ada.verified();
  expect(await succeed([program, ...flags, "--export", "a.zip"])).toBe("Saved a.zip. Pages: 1.");

  await createSpace(ada, "Board");
  await ada.open("Plans");
  await ada.part("more").click();
  await ada.choose(ada.part("import"), { name: "a.zip", mimeType: "application/zip", buffer: await handbook() });
  await expect(ada.page.locator("body")).toContainText("Imported", MOVE);
  await ada.closeDialogs();
  await ada.open("Secret of Handbook");
  await beginMove(ada, "Board");
  await expect(ada.part("move-status")).toContainText(/[1-9]\d? of 50 pages/, MOVE);
  await look(ada.page, "move-progress");
  await ada.part("moved").click(MOVE);
  await expect(ada.part("tree").getByRole("treeitem")).toHaveText(["Plans"]);
  await expect(section(ada, "Board")).toContainText("Handbook");
  await ada.open("Secret of Note 7-6");
  await expect(ada.part("crumbs")).toHaveText("BoardHandbookChapter 7Note 7-6");
  expect(await succeed([program, ...flags, "--export", "b.zip"])).toMatch(/Pages: 1\.\n.*Board.*Pages: 50\./);
  const { text } = await (await joinAsReader(ada))();
  expect([text.match(/Secret|Handbook|Chapter/), text.includes("From the tarball")]).toEqual([null, true]);
});
