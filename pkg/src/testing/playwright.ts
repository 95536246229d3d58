/** A Playwright fixture that gives each test its own provider. */
import { test as base } from "@playwright/test";
import type { ProviderProcess, StartOptions } from "./node.js";
import { startProvider } from "./node.js";

export { expect } from "@playwright/test";

/** The Playwright fixtures that `test` adds. */
export interface ProviderFixtures {
  /** Set it with `test.use({ providerOptions })`. */
  providerOptions: StartOptions;
  /** Give `provider.owner` to the application's server. A failed test gets the provider's log as an attachment. */
  provider: ProviderProcess;
}

/**
 * Playwright's `test` with a `provider` fixture. Each test that uses the fixture gets its own provider process.
 * The provider and its data are removed after the test. A test fails if its faults or lies had no effect.
 */
export const test: ReturnType<typeof base.extend<ProviderFixtures>> = base.extend<ProviderFixtures>({
  providerOptions: [{}, { option: true }],
  provider: async ({ providerOptions }, use, testInfo) => {
    const provider = await startProvider(providerOptions);
    await use(provider);
    if (testInfo.status !== testInfo.expectedStatus) await testInfo.attach("provider.log", { body: provider.log });
    await provider.close();
  },
});
