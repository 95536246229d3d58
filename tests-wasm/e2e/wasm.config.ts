import { defineConfig } from "@playwright/test";
import tests from "./playwright.config.js";

/** Tests of the Rust crates in a browser. They do not need the pages. */
export default defineConfig({ ...tests, testDir: "./wasm", outputDir: "../../test-results/wasm", globalSetup: [] });
