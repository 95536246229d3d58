import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    include: ["tests/**/*.test.ts"],
    // Each world has its own globals, so files can share a process and its compiled code.
    isolate: false,
    maxWorkers: "100%",
    // A world limits its virtual time. A limit on real time would depend on the machine.
    testTimeout: 0,
  },
});
