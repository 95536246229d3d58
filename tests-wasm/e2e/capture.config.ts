import { defineConfig } from "@playwright/test";
import tests from "./playwright.config.js";

export default defineConfig({ ...tests, testDir: "./release", testMatch: "capture.ts", workers: 1 });
