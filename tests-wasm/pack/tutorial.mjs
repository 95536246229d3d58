// Follows the tutorial in an empty folder: its files, its commands in one shell, and its ports.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect } from "@playwright/test";
import { chromium } from "playwright-core";
import { SHELL_OPTIONS } from "../support/machine.mjs";

/** @type {(...tarballs: string[]) => Promise<void>} */
export async function tutorial(...tarballs) {
  const page = readFileSync(new URL("../../pkg/docs/tutorial.md", import.meta.url), "utf8");
  const cwd = mkdtempSync(join(tmpdir(), "remuda-tutorial-"));
  for (const tarball of tarballs) cpSync(tarball, join(cwd, basename(tarball)));
  for (const [, name, text] of page.matchAll(/^`(\S+)`:\n\n```\w+\n(.*?)^```/gms)) writeFileSync(join(cwd, name), text);
  const [install, start, remove] = [...page.matchAll(/^```sh\n(.*?)^```/gms)].map(([, commands]) => commands);
  const shell = spawn(
    "bash",
    ["-ec", `exec 2>&1; trap 'kill $(jobs -p)' EXIT\n${install}${start}read\n${remove}read`],
    { cwd },
  );
  const closed = once(shell, "close");
  let output = "";
  shell.stdout.on("data", (text) => {
    output += text;
  });
  const browser = await chromium.launch(SHELL_OPTIONS);
  try {
    await expect.poll(() => output, { timeout: 180_000 }).toMatch(/bob: |^(npm )?\w*error/im);
    const [alice, bob] = [await browser.newPage(), await browser.newPage()];
    const links = output.match(/http\S+#\S+/g) ?? assert.fail(output);
    await Promise.all([alice.goto(links[0]), bob.goto(links[1])]);
    await alice.getByRole("textbox").pressSequentially("hello");
    await bob.getByText("hello").waitFor();
    shell.stdin.write("\n");
    await bob.getByText("removed").waitFor();
  } finally {
    shell.stdin.end();
    await Promise.all([closed, browser.close()]);
    rmSync(cwd, { recursive: true });
  }
}
