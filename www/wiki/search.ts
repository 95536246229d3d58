/** Full-text search over every page, in this browser: the provider could not search what it cannot read (CIP-39 §16.2). */
import type * as Y from "yjs";
import { runsIn } from "remuda/tiptap/internal";
import { layoutOf } from "./layout.js";
import { COMMENTS, TEXT } from "./names.js";
import type { PageText } from "./page-index.js";
import { countTerms, rank } from "./ranking.js";
import { fold, locate } from "./terms.js";
import { Turn } from "./turn.js";
import type { Workspace } from "./workspace.js";

export interface Found {
  lane: string;
  title: string;
  /** Text around the first word that was found, and that word. */
  before: string;
  match: string;
  after: string;
  /** The folded words to mark in the page. Empty if the page should open at its title. */
  words: string[];
  isInComment: boolean;
}

/** Separates a page's text from its comments. */
const COMMENTS_START = "\n\u2063";
/** A larger wiki reads its stored texts only when the member opens the search. */
const SMALL_WIKI = 500;
/** How long a page rests after a change before it is read again. */
const REST_MS = 400;
export const MOST = 30;
const AROUND = 70;

/** The words of a text, block by block. */
export function plainText({ doc }: Y.XmlFragment): string {
  const blocks = doc ? layoutOf(doc).textBlocks : [];
  return blocks.map((block) => runsIn(block).map(({ text, node }) => (node ? "\n" : text)).join("")).join("\n");
}

/** Emits `change` after pages were indexed. */
export class Search extends EventTarget {
  readonly #texts = new Map<string, PageText>();
  readonly #titles = new Map<string, { text: string; terms: string }>();
  /** The pages that have changed since they were read. */
  readonly #due = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #loading: Promise<void> | undefined;

  constructor(readonly workspace: Workspace) {
    super();
    workspace.library.addEventListener("page", (event) => this.#later((event as CustomEvent<string>).detail));
  }

  get size(): number {
    return this.#texts.size;
  }

  /** How many pages are read and have their text on this device. */
  get complete(): number {
    return this.workspace.catalog.all.filter(({ lane, isWritten }) => isWritten === false || (this.#texts.has(lane) && this.workspace.hasArrived(lane))).length;
  }

  /** Reads the demo's samples, which are not stored, and the stored texts of a small wiki. */
  async start(): Promise<void> {
    const { workspace } = this;
    if (workspace.catalog.size <= SMALL_WIKI) await this.load();
    for (const { lane } of workspace.catalog.all) if (workspace.isUntouchedSample(lane)) this.#due.add(lane);
    await this.#readDue();
  }

  /** Reads the stored texts, once. A page whose stored text is unreadable is opened instead. */
  load(): Promise<void> {
    const { index } = this.workspace;
    this.#loading ??= Promise.allSettled([index.texts()]).then(([read]) => {
      for (const [lane, text] of read.status === "fulfilled" ? read.value : []) if (!this.#texts.has(lane)) this.#texts.set(lane, text);
      for (const lane of index.summaries.keys()) if (!this.#texts.has(lane) && this.workspace.catalog.page(lane)) this.workspace.page(lane);
      this.dispatchEvent(new Event("change"));
    });
    return this.#loading;
  }

  get #candidates() {
    return this.workspace.catalog.all.map(({ lane, title, isArchived }) => ({ lane, isArchived, name: title, title: this.#termsOfTitle(lane, title), text: "", terms: "", ...this.#texts.get(lane) }));
  }

  /** Ranks the pages of several spaces together. Archived pages come after the others, and have their own limit. */
  static find(searches: readonly Search[], query: string): Found[] {
    const ranked = rank(searches.flatMap((search) => search.#candidates), query);
    return [false, true]
      .flatMap((isArchived) => ranked.filter(({ page }) => page.isArchived === isArchived).slice(0, MOST))
      .map(({ page: { lane, name, text }, words }) => {
        const shown = around(text, [fold(query), ...words]);
        const marked = shown.match && !fold(name).includes(fold(query)) ? [fold(shown.match)] : [];
        return { lane, title: name, ...shown, words: marked, isInComment: !fold(text.split(COMMENTS_START)[0] ?? "").includes(fold(shown.match)) };
      });
  }

  /** The current text of a page that is open, or of a sample. */
  textOf(lane: string): PageText {
    const known = this.#texts.get(lane);
    if (!this.#due.delete(lane) && known) return known;
    const doc = this.workspace.library.peek(lane);
    const comments = doc.getArray<Y.Map<unknown>>(COMMENTS).map((comment) => COMMENTS_START + comment.get("text"));
    const text = plainText(doc.getXmlFragment(TEXT)) + comments.join("");
    const read = known?.text === text ? known : { text, terms: countTerms(text) };
    this.#texts.set(lane, read);
    if (!known) this.#schedule();
    return read;
  }

  #termsOfTitle(lane: string, text: string): string {
    if (this.#titles.get(lane)?.text !== text) this.#titles.set(lane, { text, terms: countTerms(text) });
    return this.#titles.get(lane)?.terms ?? "";
  }

  #later(lane: string): void {
    if (this.workspace.library.peek(lane) !== this.workspace.tree.doc) this.#due.add(lane);
    this.#schedule();
  }

  #schedule(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.#readDue();
    }, REST_MS);
  }

  /** Reads a few pages at a time, because typing goes first. */
  async #readDue(): Promise<void> {
    const turn = new Turn();
    for (const lane of [...this.#due]) {
      this.textOf(lane);
      await turn.share();
    }
    this.dispatchEvent(new Event("change"));
  }
}

function around(text: string, words: readonly string[]): Pick<Found, "before" | "match" | "after"> {
  const first = locate(text, words);
  if (!first) return { before: text.slice(0, AROUND * 2), match: "", after: "" };
  const from = Math.max(0, first.from - AROUND);
  const end = first.to;
  const before = text.slice(from, first.from);
  const after = text.slice(end, end + AROUND);
  return {
    before: from > 0 ? `…${before.slice(before.search(/\s/) + 1)}` : before,
    match: text.slice(first.from, end),
    after: end + AROUND < text.length ? `${after.replace(/\s\S*$/, "")} …` : after,
  };
}
