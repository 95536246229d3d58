/** `remuda/yjs` behind the bindings of four editors: what one browser types, the other one shows. */
import { FULL } from "../../support/machine.mjs";
import { PAGES } from "../support/pages.js";
import { expect, test } from "../support/test.js";

for (const editor of ["prosemirror", "tiptap", "codemirror", "lexical"]) {
  test(`two browsers type into ${editor}`, async ({ browser, provide, watch }) => {
    test.skip(["tiptap", "lexical"].includes(editor) && !FULL, "runs with --full");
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

    if (editor === "lexical") {
      // Lexical observes the document only after the provider could have loaded the stored copy.
      await ada.page().reload();
      await expect(ada).toHaveText("Hello from Ada and Bob");
    }
    if (editor === "codemirror") {
      const cursor = ada.locator(".cm-ySelectionInfo");
      // Each move raises the clock that a new provider has to pass.
      for (let move = 0; move < 10; move++) await bob.press("ArrowLeft");
      await expect(cursor).toHaveText("Bob");
      await bob.evaluate(() => dispatchEvent(new Event("replace-provider")));
      await bob.press("ArrowRight");
      await expect(cursor).toHaveText("Bob again");
    }
  });
}
