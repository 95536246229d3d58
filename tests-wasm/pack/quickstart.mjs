// A new user's first minute, outside the checkout: install, `npx remuda dev`, and the README's page in two browsers.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import { SHELL_OPTIONS } from "../support/machine.mjs";
import { expectNoSecrets } from "./secrets.mjs";

const run = promisify(execFile);

/** `source` is the argument of `npm install`. */
export async function quickstart(source) {
  const cwd = mkdtempSync(join(tmpdir(), "remuda-quickstart-"));
  const html = readFileSync(new URL("../../examples/feed/index.html", import.meta.url), "utf8");
  assert.ok(html.trim().split("\n").length <= 10);
  writeFileSync(join(cwd, "index.html"), html);
  // A build from source must not slow the projects that run beside it.
  await run("nice", ["npm", "install", "--no-audit", source], { cwd, maxBuffer: 1 << 26 });
  const imports = 'for (const entry of ["", "/admin", "/verify", "/testing/node"]) await import("remuda" + entry)';
  await run(process.execPath, ["--input-type=module", "-e", imports], { cwd });
  const dev = spawn("npx", ["--no", "--", "remuda", "dev", "--port", "0", "--stop-on-stdin-close"], {
    cwd,
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [closed, printed] = [once(dev, "close"), once(dev.stdout, "data")];
  const browsers = await Promise.all([chromium.launch(SHELL_OPTIONS), chromium.launch(SHELL_OPTIONS)]);
  try {
    const [url] = /http\S+/.exec(await Promise.race([printed, closed])) ?? assert.fail("remuda dev did not start");
    await expectNoSecrets(url, cwd);
    const pages = [];
    // Each browser's own record shows that it is subscribed. The first then also receives the second's.
    for (const browser of browsers) {
      const page = await browser.newPage();
      await page.goto(url);
      await page.getByRole("button").click();
      await page.getByText("Verified: Hello").waitFor();
      pages.push(page);
    }
    await pages[0].getByText(/Verified.*Verified/s).waitFor();
  } finally {
    dev.stdin.end();
    await Promise.all([closed, ...browsers.map((browser) => browser.close())]);
    rmSync(cwd, { recursive: true });
  }
}
