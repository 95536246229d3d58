/** A browser profile on disk. Playwright's default context keeps its databases in memory. */
import type { Fixtures, PlaywrightTestArgs, PlaywrightWorkerArgs, PlaywrightWorkerOptions } from "@playwright/test";

/** For `test.use`. An empty path makes a temporary folder, which Playwright deletes. */
export const ON_DISK: Fixtures<object, object, PlaywrightTestArgs, PlaywrightWorkerArgs & PlaywrightWorkerOptions> = {
  context: async ({ playwright, browserName, launchOptions }, use) => {
    const context = await playwright[browserName].launchPersistentContext("", launchOptions);
    await use(context);
    await context.close();
  },
};
