/** Other members of the wiki, without a browser: they write into many pages at once, sealed as everybody's words are. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Remuda } from "remuda";
import * as Y from "yjs";
import { UPDATE, encode } from "../../../pkg/src/documents/message.js";
import { Catalog } from "../../../www/wiki/catalog.js";
import { seeds } from "../../../www/wiki/seed/index.js";
import { TEXT } from "../../../www/wiki/names.js";
import { Service } from "../../../www/wiki/service.js";
import { joinWithoutBrowser } from "./member.js";
import type { Provider } from "./provider.js";

/** How many pages they write. */
const PAGES = 50;
/** The lanes of the tree and of everybody's cursors come before those of pages; the first page is left to whoever reads along. */
const BEFORE = 3;
const BEHIND_MS = 100;
const WORDS = "the tide turns at noon and somebody has to write that down before the boat leaves".split(" ");

export class Crowd {
  /** How many of their records are durable. */
  durable = 0;

  private constructor(
    private readonly remuda: Remuda,
    private readonly pages: readonly { lane: string; text: Y.XmlText }[],
  ) {
    remuda.addEventListener("append", ({ detail }) => void (this.durable += detail.state === "durable" ? 1 : 0));
  }

  static async join(provider: Provider): Promise<Crowd> {
    const remuda = await joinWithoutBrowser(provider);
    const { lanes } = await new Service(provider.url).info();
    const pages = lanes.slice(BEFORE, BEFORE + PAGES).map((lane) => {
      const [doc, paragraph, text] = [new Y.Doc(), new Y.XmlElement("paragraph"), new Y.XmlText()];
      doc.getXmlFragment(TEXT).insert(0, [paragraph]);
      paragraph.insert(0, [text]);
      return { lane, text };
    });
    // Members sync a sample page once the tree says that it was edited.
    const catalog = new Catalog(new Y.Doc());
    Y.applyUpdate(catalog.doc, seeds(lanes[0]!, lanes.slice(2)).get(lanes[0]!)!());
    const seeded = Y.encodeStateVector(catalog.doc);
    for (const { lane } of pages) catalog.markEdited(lane);
    await remuda.append({ lane: lanes[0]!, payload: encode(UPDATE, [], Y.encodeStateAsUpdate(catalog.doc, seeded)) });
    return new Crowd(remuda, pages);
  }

  /** Appends so many records a second, a word each, until the signal. */
  async write(perSecond: number, signal: AbortSignal): Promise<void> {
    let due = performance.now();
    for (let written = 0; !signal.aborted; written++) {
      // What a standstill would owe is not made up for.
      due = Math.max(due + 1_000 / perSecond, performance.now() - BEHIND_MS);
      await sleep(Math.max(0, due - performance.now()));
      const { lane, text } = this.pages[written % this.pages.length]!;
      const doc = text.doc!;
      const before = written < this.pages.length ? undefined : Y.encodeStateVector(doc);
      text.insert(text.length, `${WORDS[written % WORDS.length]} `);
      await this.remuda.append({ lane, payload: encode(UPDATE, [], Y.encodeStateAsUpdate(doc, before)) });
    }
  }

  close(): Promise<void> {
    return this.remuda.close();
  }
}
