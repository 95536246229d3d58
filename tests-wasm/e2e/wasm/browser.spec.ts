/**
 * Runs `tests-wasm/tests/browser.rs`. The wasm-bindgen test runner only serves the page here.
 * Its headless mode would need chromedriver and always disables Chromium's sandbox.
 */
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { ENGINES, FULL } from "../../support/machine.mjs";
import { expect, test } from "../support/programs.js";
import { Provider } from "../support/provider.js";
import { ROOT } from "../support/root.js";
import { bearer, hostTopics } from "../support/topics-host.js";
import { VECTOR_FILES } from "../support/vector-files.js";
import { DrivenBrowser } from "../support/webdriver.js";

const { REMUDA_WASM_RUNNER: runner, REMUDA_WASM_TESTS: binary, REMUDA_WASM_FILTER: filter } = process.env;
if (!runner || !binary) throw new Error("Run these tests with `cargo xtask test browser`.");

const MODES = {
  page: { variable: "WASM_BINDGEN_USE_BROWSER", skipped: ["::a_hundred_more", ...(FULL ? [] : ["schedules::"])] },
  worker: { variable: "WASM_BINDGEN_USE_DEDICATED_WORKER", skipped: ["schedules::", "vectors::"] },
};
const TIMEOUT_MS = 900_000;

for (const engine of ENGINES) {
  for (const [mode, { variable, skipped }] of Object.entries(MODES)) {
    test(`Rust tests in a ${mode} of ${engine}`, async ({ page, programs }, { outputDir }) => {
      test.setTimeout(TIMEOUT_MS);
      const provider = await Provider.start({ control: true });
      // The runner also serves its working directory. The tests read the provider's address from there.
      mkdirSync(outputDir, { recursive: true });
      writeFileSync(join(outputDir, "provider"), provider.url);
      writeFileSync(join(outputDir, "topics-token"), await bearer("alice"));
      const server = spawn(runner, [binary, ...(filter ? [filter] : skipped.flatMap((name) => ["--skip", name]))], {
        cwd: outputDir,
        env: {
          ...process.env,
          [variable]: "1",
          NO_HEADLESS: "1",
          WASM_BINDGEN_TEST_ADDRESS: "127.0.0.1:0",
          TMPDIR: outputDir,
        },
        stdio: ["ignore", "pipe", "inherit"],
      });
      let driven: DrivenBrowser | undefined;
      try {
        const url = await new Promise<string>((resolve, reject) => {
          server.on("error", reject).on("exit", (code) => reject(new Error(`The test runner exited with ${code}.`)));
          createInterface(server.stdout).on(
            "line",
            (line) => line.includes("http://") && resolve(line.slice(line.indexOf("http://"))),
          );
        });
        const backend = await hostTopics(programs, ["--origin", new URL(url).origin]);
        writeFileSync(join(outputDir, "topics-backend"), backend.url);
        if (engine === "chromium") await page.goto(url);
        else driven = await DrivenBrowser.start(engine, outputDir);
        const tab = await driven?.open(url);
        const read = () => document.getElementById("output")?.textContent ?? "";
        const output = () => (tab ? tab.evaluate(read) : page.evaluate(read));
        await expect.poll(output, { timeout: TIMEOUT_MS }).toContain("test result: ");
        const report = await output();
        expect(report).toMatch(/test result: ok\. [1-9]\d* passed/);
        console.log(`${engine}, ${mode}: ${report.trim().split("\n").at(-1)}`);
      } finally {
        server.kill();
        await driven?.end();
        await provider.dispose();
      }
    });
  }
}

test("every vector file runs in the browser", () => {
  const source = readFileSync(join(ROOT, "tests-wasm/tests/browser.rs"), "utf8");
  expect(VECTOR_FILES.filter((name) => !source.includes(` = "${name.replace(".json", "")}",`))).toEqual([]);
});
