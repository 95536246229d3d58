/** Finds the heading that a link to an imported page means. */
import { descendants, percentDecoded } from "../content/addresses.js";
import { anchorsOf, comparable, namesIn } from "../content/anchors.js";
import { textOf } from "../markdown/nodes.js";
import type { Draft } from "./drafts.js";
import { folded } from "./paths.js";

/** Tools differ in the punctuation that they drop from an anchor. */
const letters = (text: string): string => folded(text).replace(/[^\p{L}\p{N}]/gu, "") || text.trim();

export class Headings {
  readonly #headings: { text: string; anchor: string; key: string }[];
  readonly #names: Set<string>;

  constructor(private readonly draft: Draft) {
    const all = [...descendants({ content: draft.blocks })];
    this.#names = new Set(all.flatMap(({ attrs }) => namesIn(attrs?.anchors).map(comparable)));
    const nodes = all.filter(({ type }) => type === "heading");
    const anchors = anchorsOf(nodes.map(textOf));
    this.#headings = nodes.map(textOf).map((text, at) => ({ text, anchor: anchors[at] ?? "", key: letters(text) }));
  }

  /** Returns the anchor that the wiki follows, with its `#`. It is empty for the top, and null if there is no such place. */
  find(written: string): string | null {
    const wanted = percentDecoded(written.slice(1));
    if (this.#names.has(comparable(wanted))) return written;
    const slug = wanted.toLowerCase();
    if (!wanted || this.#headings.some(({ anchor }) => anchor === slug)) return wanted === slug ? written : `#${slug}`;
    const block = wanted.startsWith("^") ? this.draft.blockIds.get(slug.slice(1)) : undefined;
    if (wanted.startsWith("^") && block === undefined) return null;
    const name = (block ?? wanted).replace(/^user-content-/, "");
    const isTop = (part: string): boolean => letters(part) === letters(this.draft.title) || part === "top" || !part;
    const search = (parts: string[]): string | null => {
      let at = -1;
      for (const part of parts) {
        const [from, key] = [at, letters(part)];
        const next = this.#headings.findIndex((it, index) => index > from && it.key === key);
        if (next < 0 && (at >= 0 || !isTop(part))) return null;
        at = next;
      }
      return at < 0 ? "" : `#${this.#headings[at]?.anchor}`;
    };
    // Obsidian names a heading below another as `#Outer#Inner`.
    const found = search([name]) ?? search(name.split("#"));
    if (found === "" && block === undefined) return written;
    return found ?? (block === undefined ? null : "");
  }
}
