import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Without the times of an earlier run, Vitest starts small files last. These are small and take longest. */
const SLOWEST = /histories-|yjs-many/;

class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => Number(!SLOWEST.test(moduleId));
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

export default defineConfig({
  test: {
    // With planted faults, every world of a process runs a changed package.
    include: [process.env.REMUDA_PLANTED ? "planted/*.test.ts" : "tests/**/*.test.ts"],
    // Each world has its own globals, so files can share a process and its compiled code.
    isolate: false,
    // Pages run on Node's `EventTarget`. A browser has no limit on listeners.
    // The other flags save processor time: V8 collects garbage less often, keeps compiled scripts,
    // and optimises only the hottest WebAssembly.
    execArgv: [
      "--disable-warning=MaxListenersExceededWarning",
      "--min-semi-space-size=64",
      "--max-semi-space-size=64",
      "--no-flush-bytecode",
      "--wasm-tiering-budget=30000000",
    ],
    maxWorkers: "100%",
    // A world limits its virtual time. A limit on real time would depend on the machine.
    testTimeout: 0,
    sequence: { sequencer: SlowestFirst },
  },
});
