import { defineConfig } from "@playwright/test";
import tests from "./playwright.config.js";

/** What is measured in a browser and never judged: each prints lines `bench: NAME = VALUE UNIT`. */
export default defineConfig(tests, {
  testDir: "./bench",
  testMatch: "*.ts",
  timeout: 0,
  workers: 1,
  reporter: [["list"], ["./support/breadth/reporter.ts"]],
});
