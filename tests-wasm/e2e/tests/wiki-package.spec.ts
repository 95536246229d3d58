/** The wiki's own tarball runs with one command, without a checkout or a registry. */
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { mergeTests } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { freePort } from "../support/ports.js";
import { expect, PRODUCTION, test as withPrograms } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { test as withMembers } from "../support/wiki.js";

const test = mergeTests(withPrograms, withMembers);

test("npx starts the wiki from its tarball, and exports it", async ({ programs, visit }) => {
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
});
