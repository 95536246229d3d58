/** Runs the store's contract and fault tests of `tests-wasm/src/store.rs` in Node, on the SQLite storage of the package. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "@playwright/test";
import { ROOT } from "../support/root.js";

const { REMUDA_WASM_RUNNER: runner, REMUDA_WASM_TESTS: binary } = process.env;
if (!runner || !binary) throw new Error("Run these tests with `cargo xtask test browser`.");

test("the store's tests pass on SQLite in Node", async () => {
  test.setTimeout(300_000);
  const { outputDir } = test.info();
  const storage = pathToFileURL(join(ROOT, "pkg/dist/node/storage"));
  const preload = join(outputDir, "preload.mjs");
  mkdirSync(outputDir, { recursive: true });
  writeFileSync(
    preload,
    `import { installGlobally, SqliteFactory } from "${storage}/factory.js";
    import { findDriver } from "${storage}/sqlite.js";
    installGlobally(new SqliteFactory({ folder: ${JSON.stringify(outputDir)}, driver: findDriver() }));`,
  );
  // That case hides the IndexedDB of a browser's `self`.
  const args = [binary, "store::", "--skip", "without_a_database"];
  const env = { ...process.env, NODE_OPTIONS: `--import=${pathToFileURL(preload)}` };
  const { stdout } = await promisify(execFile)(runner, args, { env }).catch((failed) => {
    throw new Error(`${failed.stdout}\n${failed.stderr}`);
  });
  expect(stdout).toMatch(/store::passes_the_suite \.\.\. ok.*test result: ok/s);
  console.log(`Node, SQLite: ${stdout.trim().split("\n").at(-1)}`);
});
