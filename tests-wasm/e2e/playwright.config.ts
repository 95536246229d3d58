import { defineConfig } from "@playwright/test";
import { availableParallelism } from "node:os";
import { SHELL_OPTIONS } from "../support/machine.mjs";

export default defineConfig({
  testDir: "./tests",
  globalSetup: "./support/global-setup.ts",
  outputDir: "../../test-results/e2e",
  // Each test has its own provider and browser context, and spends much of its time waiting.
  fullyParallel: true,
  workers: Math.min(availableParallelism() + 1, 8),
  // This limit only ends a hang. Speed is measured by the benchmarks.
  timeout: 600_000,
  retries: 0,
  expect: { timeout: 30_000 },
  projects: [
    // The default tier must pass on a machine of any speed.
    { name: "quick", grep: /@quick/, expect: { timeout: 180_000 } },
    { name: "full", grepInvert: /@quick/ },
  ],
  forbidOnly: true,
  reporter: [["list"]],
  use: {
    launchOptions: SHELL_OPTIONS,
    screenshot: "only-on-failure",
    trace: "off",
  },
});
