import { playwright } from "@vitest/browser-playwright";

const shared = { testTimeout: 120_000, hookTimeout: 120_000, expect: { poll: { timeout: 60_000 } } };
const inDom = (environment) => ({ test: { ...shared, name: environment, environment, include: ["dom.test.js"] } });
const browser = {
  enabled: true,
  headless: true,
  screenshotFailures: false,
  provider: playwright({ launchOptions: { executablePath: process.env.HEADLESS_SHELL ?? process.env.CHROMIUM } }),
  instances: [{ browser: "chromium" }],
};

export default {
  test: {
    projects: [
      inDom("jsdom"),
      inDom("happy-dom"),
      { test: { ...shared, name: "browser", browser, include: ["browser.test.js"] } },
    ],
  },
};
