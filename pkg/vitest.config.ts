import { defineConfig } from "vitest/config";

// The time limits only end a test that hangs.
export default defineConfig({
  test: { maxWorkers: "100%", testTimeout: 300_000, hookTimeout: 300_000, expect: { poll: { timeout: 120_000 } } },
});
