/** The wiki's page, by what people do with it. */
import type { BrowserContext, FileChooser, Locator, Page } from "@playwright/test";
import type { Provider, ProviderOptions } from "./provider.js";
import { test as base, expect } from "./test.js";

/** An encrypted stream with a lane for each sample page. */
export const WIKI: ProviderOptions = { writer: 0, lanes: 512, control: true, more: ["--encrypted"] };

export class Member {
  constructor(
    readonly context: BrowserContext,
    readonly page: Page,
  ) {}

  async connected(): Promise<void> {
    await expect(this.page.locator("body")).toHaveAttribute("data-state", "connected");
    await this.verified();
  }

  /** Everything that is shown is proven, and everything that was written is durable. */
  async verified(): Promise<void> {
    const state = () => this.part("badge").evaluate((badge) => [badge.dataset["tone"], ...[...document.querySelectorAll(".badge, .note, .alarm")].map((part) => part.textContent.trim())].join(" | "));
    await expect.poll(state, { message: "the badge", intervals: [100] }).toMatch(/^good/);
  }

  part(id: string): Locator {
    return this.page.getByTestId(id);
  }

  get editor(): Locator {
    return this.part("editor");
  }

  /** Opens the first page that is found by these words. */
  async open(words: string): Promise<void> {
    await this.part("find").click();
    await this.part("finder-input").fill(words);
    const found = this.part("found").getByRole("option").filter({ hasText: words }).first();
    // What is not read yet is found a moment later.
    await expect(async () => {
      await this.part("finder-input").dispatchEvent("input");
      await expect(found).toBeVisible({ timeout: 200 });
    }).toPass();
    await found.click();
  }

  /** Writes a paragraph of its own at the end of the text. */
  async write(text: string): Promise<void> {
    // A remote cursor's redraw can undo Control+End, so the click already aims at the end.
    const last = this.editor.locator("> *").last();
    // A hidden block has no size.
    await last.waitFor({ state: "visible" });
    const position = await last.evaluate((it) => ({ x: it.clientWidth - 2, y: it.clientHeight - 2 }));
    await last.click({ position });
    await this.page.keyboard.press("Control+End");
    await this.page.keyboard.press("Enter");
    await this.page.keyboard.type(text);
  }

  async addPage(title: string, text = ""): Promise<void> {
    await this.part("add-page").click();
    await expect(this.part("title")).toBeFocused();
    await this.page.keyboard.insertText(title);
    await this.page.keyboard.press("Enter");
    if (text) await this.page.keyboard.insertText(text);
  }

  async menu(id: string): Promise<void> {
    await this.part("more").click();
    await this.part(id).click();
  }

  async paste(data: Record<string, string>, png?: number[]): Promise<void> {
    await this.editor.evaluate((editor, [data, png]) => {
      const clipboardData = new DataTransfer();
      for (const [type, text] of Object.entries(data)) clipboardData.setData(type, text);
      if (png) clipboardData.items.add(new File([new Uint8Array(png)], "image.png", { type: "image/png" }));
      editor.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
    }, [data, png] as const);
  }

  async choose(button: Locator, files: Parameters<FileChooser["setFiles"]>[0]): Promise<void> {
    const [chooser] = await Promise.all([this.page.waitForEvent("filechooser"), button.click()]);
    await chooser.setFiles(files);
  }

  async comment(text: string): Promise<void> {
    await this.part("comment-text").fill(text);
    await this.part("comment-add").click();
  }

  /** Opens the dialog of a member, or by default one's own. */
  async manage(name?: string): Promise<void> {
    await this.part("members").click();
    await (name ? this.page.getByLabel(`Manage ${name}`) : this.part("my-devices")).click();
  }

  async closeDialogs(): Promise<void> {
    const dialogs = this.page.locator("dialog");
    for (let open = await dialogs.count(); open > 0; open--) {
      await this.page.keyboard.press("Escape");
      await expect(dialogs).toHaveCount(open - 1);
    }
  }

  async deviceLink(name?: string): Promise<string> {
    await this.manage(name);
    await this.part("link-device").click();
    const link = await this.part("device-link").inputValue();
    await this.closeDialogs();
    return link;
  }

  /** This browser's credential at a team server. */
  token(): Promise<string> {
    return this.page.evaluate(() => JSON.parse(Object.entries(localStorage).find(([key]) => key.endsWith(" token"))?.[1] ?? ""));
  }

  async invite(role = "editor"): Promise<string> {
    await this.part("members").click();
    await this.part("invite-role").selectOption(role);
    await this.part("invite").click();
    const link = await this.part("invite-link").inputValue();
    await this.page.keyboard.press("Escape");
    return link;
  }

  async remove(name: string): Promise<void> {
    const row = this.part("member").filter({ hasText: name });
    await this.part("members").click();
    await row.getByTestId("remove-member").click();
    await this.part("accept").click();
    // The list can show the stored removal earlier. The question closes once every space has its new key.
    await expect(this.part("accept")).toBeHidden();
    await expect(row).toContainText("until");
    await this.page.keyboard.press("Escape");
  }

  async sees(text: string): Promise<void> {
    // Somebody's cursor may stand in it, with a name.
    await expect(this.editor.locator("p").filter({ hasText: text }), text).toHaveCount(1);
  }
}

/** Gives each member a browser of their own, on the wiki's first page, and takes it away when the test is over. */
export const test = base.extend<{ visit(url: string): Promise<Member>; join(provider: Provider, name: string, more?: Record<string, string>): Promise<Member> }>({
  visit: async ({ browser, watch }, use) => {
    const contexts: BrowserContext[] = [];
    await use(async (url) => {
      const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
      contexts.push(context);
      watch(context);
      const member = new Member(context, await context.newPage());
      await member.page.goto(url);
      return member;
    });
    await Promise.all(contexts.map((context) => context.close()));
  },
  join: ({ visit }, use) =>
    use(async (provider, name, more = {}) => {
      const member = await visit(`${provider.url}/wiki.html?${new URLSearchParams({ name, ...more })}`);
      await member.connected();
      return member;
    }),
});
