import { defineConfig } from "@playwright/test";
import tests from "./playwright.config.js";

/** The test of `cargo xtask demo`. It uses only what that command has built. */
export default defineConfig({ ...tests, testDir: "./demo", outputDir: "../../test-results/demo", globalSetup: [] });
