// Takes a page of the starter or of a guide offline.

/**
 * Waits for the service worker, and leaves the page nothing but that worker's cache.
 * @type {(page: import("playwright-core").Page) => Promise<void>}
 */
export async function goOffline(page) {
  await page.waitForFunction(() => navigator.serviceWorker.controller);
  await (await page.context().newCDPSession(page)).send("Network.clearBrowserCache");
  await page.context().setOffline(true);
}
