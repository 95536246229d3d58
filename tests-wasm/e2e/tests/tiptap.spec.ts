/** `remuda/tiptap` in two browsers, set up as in its guide. */
import type { Locator, Page } from "@playwright/test";
import type { Editor } from "@tiptap/core";
import { StarterKit } from "@tiptap/starter-kit";
import { documentJSON } from "remuda/tiptap";
import type { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { PAGES } from "../support/pages.js";
import { test as base, expect, SCREENS } from "../support/test.js";

type EditorElement = HTMLElement & { editor: Editor };
/** The globals of `editors.tsx`. */
declare const provider: RemudaProvider;
declare function storedUpdate(): number[];

const test = base.extend<{ open(editor: string, name: string): Promise<Page> }>({
  open: async ({ browser, provide, watch }, use) => {
    const { url } = await provide({ writer: 0, pages: PAGES });
    await use(async (editor, name) => {
      // Tiptap writes a style element into its page, which the policy of these pages forbids.
      const context = await browser.newContext({ bypassCSP: true });
      watch(context);
      const page = await context.newPage();
      await page.goto(`${url}/editors.html?${new URLSearchParams({ editor, name })}`);
      return page;
    });
  },
});

const editorOf = (page: Page): Locator => page.locator(".tiptap");
const htmlOf = (page: Page): Promise<string> => editorOf(page).evaluate((it: EditorElement) => it.editor.getHTML());

async function select(page: Page, words: string): Promise<void> {
  await editorOf(page).evaluate(({ editor }: EditorElement, words) => {
    editor.view.focus();
    editor.state.doc.descendants(({ text = "" }, at) => {
      const from = at + text.indexOf(words);
      if (text.includes(words)) editor.commands.setTextSelection({ from, to: from + words.length });
    });
  }, words);
}

/** Ben sends and receives nothing during the edits. */
async function apart(ben: Page, edits: () => Promise<void>): Promise<void> {
  await ben.evaluate(() => provider.disconnect());
  await edits();
  await ben.evaluate(() => provider.connect());
}

test("a stock document opens, keeps a teammate's words, and gives a server its JSON", async ({ open }) => {
  const stock = await open("stock-page", "Old");
  await editorOf(stock).pressSequentially("# Plan\nRent is **due**.\nWe meet.\nPay 40 euros.\nEnd.");
  const [ada, ben] = [await open("remuda-page", "Ada"), await open("remuda-page", "Ben")];
  const allSee = async (html: string): Promise<void> => {
    for (const page of [ada, ben]) await expect.poll(() => htmlOf(page)).toContain(html);
  };
  await allSee(await htmlOf(stock));
  await stock.close();

  await test.step("in a converted block", async () => {
    await apart(ben, async () => {
      await select(ben, "Rent");
      await ben.keyboard.type("Fuel");
      await select(ada, "Rent");
      await ada.keyboard.press("Control+Shift+8");
    });
    await allSee("<ul><li><p>Fuel is <strong>due</strong>.</p></li></ul>");
    await expect(ben.locator(".collaboration-carets__label")).toHaveText("Ada");
    await ada.keyboard.press("Control+z");
    await allSee("</h1><p>Fuel is <strong>due</strong>.</p>");
  });

  await test.step("in moved text", async () => {
    await apart(ben, async () => {
      await select(ben, "meet");
      await ben.keyboard.type("talk");
      await select(ada, "We meet.");
      for (const key of ["Control+x", "Control+End", "Enter", "Control+v"]) await ada.keyboard.press(key);
    });
    // StarterKit added the empty paragraph while the heading was the last block.
    await allSee("<p>End.</p><p></p><p>We talk.</p>");
  });

  await test.step("in deleted text, through a note that outlasts a reload", async () => {
    await apart(ben, async () => {
      await select(ben, "40");
      await ben.keyboard.type("75");
      await select(ada, "Pay 40 euros.");
      await ada.keyboard.press("Backspace");
    });
    await expect(ben.getByRole("alert").locator("q")).toHaveText("75");
    await ben.reload();
    await expect(ben.getByRole("alert").locator("q")).toHaveText("75");
    await expect(ada.getByRole("alert")).toHaveCount(0);
    for (const width of [390, 1280]) {
      await ben.setViewportSize({ width, height: 500 });
      await ben.screenshot({ path: `${SCREENS}/tiptap-note-${width}.png` });
    }
    await ben.getByRole("button", { name: "Put it back" }).click();
    await allSee("<p>75</p><p>End.</p>");
    await expect(ben.getByRole("alert")).toHaveCount(0);
  });

  const storedJson = async (): Promise<unknown> => {
    const doc = new Y.Doc();
    Y.applyUpdate(doc, new Uint8Array(await ada.evaluate(() => storedUpdate())));
    return documentJSON(doc, [StarterKit]);
  };
  await expect.poll(storedJson).toEqual(await editorOf(ada).evaluate((it: EditorElement) => it.editor.getJSON()));
});

test("a schema that cannot be stored is refused by name", async ({ open }) => {
  const page = await open("unstorable-schema", "Ada");
  await expect(page.locator("main")).toContainText(/client\/invalid-argument.*the node `pair`/);
});
