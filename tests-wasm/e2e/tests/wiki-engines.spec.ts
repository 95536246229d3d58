/** The wiki in Firefox and WebKit: what its other tests do in Chromium, as one long day of two members and three tabs. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ENGINES } from "../../support/machine.mjs";
import { Line } from "../support/line.js";
import { expect, test } from "../support/test.js";
import type { Tab } from "../support/webdriver.js";
import { DrivenBrowser } from "../support/webdriver.js";
import { WIKI } from "../support/wiki.js";

/** Keys of WebDriver. */
const [CONTROL, END, ENTER, ESCAPE] = ["\uE009", "\uE010", "\uE007", "\uE00C"];
const WAIT = { timeout: 20_000, intervals: [100] };

const part = (id: string) => `[data-testid="${id}"]`;

class Writer {
  private constructor(readonly tab: Tab) {}

  static async join(browser: DrivenBrowser, url: string, name: string): Promise<Writer> {
    const writer = new Writer(await browser.open(`${url}/wiki.html?${new URLSearchParams({ name })}`));
    await writer.badge("good");
    return writer;
  }

  async badge(tone: "good" | "quiet" | "bad"): Promise<void> {
    await expect.poll(() => this.tab.evaluate(() => document.querySelector<HTMLElement>('[data-testid="badge"]')?.dataset["tone"]), { message: "the badge", ...WAIT }).toBe(tone);
  }

  async says(id: string, text: string): Promise<void> {
    await expect.poll(() => this.tab.evaluate((selector) => document.querySelector(selector)?.textContent, part(id)), WAIT).toContain(text);
  }

  async write(text: string): Promise<void> {
    await this.tab.click(`${part("editor")} > :last-child`);
    await this.tab.press([CONTROL, END], ENTER, text);
  }

  /** Each of these is a paragraph, once. */
  async sees(texts: readonly string[]): Promise<void> {
    const count = () =>
      this.tab.evaluate((texts) => {
        const paragraphs = [...document.querySelectorAll('[data-testid="editor"] p')].map((paragraph) => {
          // Another member's cursor puts a name into the middle of the text.
          const copy = paragraph.cloneNode(true) as Element;
          for (const cursor of copy.querySelectorAll(".ProseMirror-widget")) cursor.remove();
          return copy.textContent;
        });
        const wrong = texts.filter((text) => paragraphs.filter((paragraph) => paragraph.includes(text)).length !== 1);
        return wrong.map((text) => `${text} in: ${paragraphs.slice(-8).join(" | ")}`);
      }, texts);
    await expect.poll(count, { message: "what is not there, or not once", ...WAIT }).toEqual([]);
  }
}

for (const engine of ENGINES.filter((name) => name !== "chromium")) {
  test(`in ${engine}, through whatever the provider does, nothing that two members wrote is lost, and the badge says how it stands`, async ({ provide }) => {
    const provider = await provide(WIKI);
    const line = await Line.open(provider.url);
    const downloads = mkdtempSync(join(tmpdir(), "remuda-downloads-"));
    const browser = await DrivenBrowser.start(engine, downloads);
    try {
      // Another host is another origin: a member of its own, in a browser of its own as far as pages can tell.
      const ines = await Writer.join(browser, provider.url, "Ines");
      const tomas = await Writer.join(browser, line.url.replace("127.0.0.1", "localhost"), "Tomas");
      const second = await Writer.join(browser, provider.url, "Ines");
      const written: string[] = [];
      const write = async (writer: Writer, text: string) => {
        await writer.write(text);
        written.push(text);
      };
      const everybodySees = async () => {
        for (const writer of [ines, tomas, second]) await writer.sees(written);
      };

      // A new paragraph splits a sentence whose end has not arrived yet.
      await write(ines, "Coffee is in the blue tin now.");
      await tomas.sees(written);
      await write(tomas, "The red one is for tea.");
      await second.sees(written);
      await write(second, "It was empty on Monday.");
      await everybodySees();

      line.cut(true);
      await tomas.badge("quiet");
      await write(tomas, "Written in a tunnel.");
      await write(ines, "Written meanwhile.");
      line.cut(false);
      await everybodySees();

      await provider.end("SIGKILL");
      await write(ines, "Nobody answers.");
      await provider.start();
      await everybodySees();
      await ines.badge("good");

      const key = "5a".repeat(32);
      const body = JSON.stringify({ name: "Grace", hpkeKey: key });
      await fetch(`${provider.url}/app/members/${key}`, { method: "PUT", headers: { "content-type": "application/json" }, body });
      await ines.tab.click(part("members"));
      await ines.says("member-list", "Grace");
      await ines.tab.click(`[data-holder="${key}"] ${part("remove-member")}`);
      await ines.tab.click(part("accept"));
      await ines.says("members-dialog", "until");
      await ines.tab.press(ESCAPE);
      await write(ines, "After Grace, under another key.");
      await everybodySees();

      line.cut(true);
      await tomas.badge("quiet");
      await write(ines, "Forgotten by the provider, not by Ines.");
      await ines.badge("good");
      await provider.control("collect", { keepMs: 0 });
      line.cut(false);
      await everybodySees();

      await provider.control("lies", { lies: ["withhold-record"], after: 0 });
      await ines.write("This one is kept from everybody.");
      await ines.badge("bad");
      await ines.says("alarm", "some were withheld");
      // WebKit's driver has nowhere to save a file to.
      if (engine === "webkit") return;
      await ines.tab.click(part("evidence"));
      const saved = () => readdirSync(downloads).filter((name) => name.endsWith(".audit"));
      await expect.poll(() => saved().length, WAIT).toBe(1);
      const auditor = await browser.open(`${provider.url}/audit.html`);
      await auditor.fill(part("file"), join(downloads, saved()[0]!));
      await expect.poll(() => auditor.evaluate(() => document.querySelector<HTMLElement>('[data-testid="verdict"]')?.dataset["verdict"]), WAIT).toBe("violations");
    } finally {
      await browser.end();
      line.close();
      rmSync(downloads, { recursive: true, force: true, maxRetries: 5 });
    }
  });
}
