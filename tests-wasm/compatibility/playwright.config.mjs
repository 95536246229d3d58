import { join } from "node:path";
import { defineConfig } from "@playwright/test";
import { SHELL_OPTIONS } from "../support/machine.mjs";
import { FOLDER } from "./release.mjs";

/** These limits only end a hang. */
const PATIENCE_MS = 60_000;
const PROGRAM_MS = 1_800_000;

export default defineConfig({
  projects: [
    { name: "guides", testDir: ".", workers: 2 },
    // Two tests only count an example's lines, and the runs behind nginx repeat a program.
    { name: "examples", testDir: join(FOLDER, "tests-wasm/e2e/tests"), workers: 1, grepInvert: / lines$|behind nginx/ },
  ],
  fullyParallel: true,
  workers: 2,
  timeout: PROGRAM_MS,
  expect: { timeout: PATIENCE_MS },
  reporter: [["list"], ["json"]],
  use: { launchOptions: SHELL_OPTIONS, actionTimeout: PATIENCE_MS, navigationTimeout: PATIENCE_MS },
});
