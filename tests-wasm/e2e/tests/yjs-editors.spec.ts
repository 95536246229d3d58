/** `remuda/yjs` behind the bindings of four editors: what one browser types, the other one shows. */
import { PAGES } from "../support/pages.js";
import { expect, test } from "../support/test.js";

for (const editor of ["prosemirror", "tiptap", "codemirror", "lexical"]) {
  test(`two browsers type into ${editor}`, async ({ browser, provide, watch }) => {
    const provider = await provide({ writer: 0, pages: PAGES });
    const open = async (name: string) => {
      // Editors write style elements into their page, which the policy of these pages forbids.
      const context = await browser.newContext({ bypassCSP: true });
      watch(context);
      const page = await context.newPage();
      await page.goto(`${provider.url}/editors.html?${new URLSearchParams({ editor, name })}`);
      return page.locator("[contenteditable=true]");
    };
    const [ada, bob] = [await open("Ada"), await open("Bob")];
    await ada.click();
    await ada.pressSequentially("Hello from Ada");
    await expect(bob).toContainText("Hello from Ada");
    await bob.click();
    await bob.press("Control+End");
    await bob.pressSequentially(" and Bob");
    // Where an editor draws cursors, their names are between.
    await expect(ada).toContainText(/Hello from Ada.* and Bob/);
    await expect(bob).toContainText(/Hello from Ada.* and Bob/);
  });
}
