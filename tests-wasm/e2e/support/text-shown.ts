/** When the wiki's editor first shows a text, by the page's own clock. A test can notice that much later. */
import type { Page } from "@playwright/test";

/** Makes each later load of the page set the performance mark `text-shown`. */
export async function markTextShown(page: Page, text: string): Promise<void> {
  await page.addInitScript((wanted) => {
    new MutationObserver((_, observer) => {
      if (!document.querySelector("[data-testid=editor]")?.textContent.includes(wanted)) return;
      performance.mark("text-shown");
      observer.disconnect();
    }).observe(document, { childList: true, characterData: true, subtree: true });
  }, text);
}
