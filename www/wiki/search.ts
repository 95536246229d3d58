/** Full-text search over every page, in this browser: the provider could not search what it cannot read (CIP-39 §16.2). */
import MiniSearch from "minisearch";
import type * as Y from "yjs";
import { layoutOf, runsIn } from "./binding/layout.js";
import { COMMENTS, TEXT } from "./names.js";
import { fold, locate, terms } from "./terms.js";
import { Turn } from "./turn.js";
import type { Workspace } from "./workspace.js";

export interface Found {
  lane: string;
  title: string;
  /** Text around the first word that was found, and that word. */
  before: string;
  match: string;
  after: string;
}

interface Entry {
  lane: string;
  title: string;
  text: string;
}

/** How long a page rests after a change before it is read again. */
const REST_MS = 400;
const MOST = 30;
const AROUND = 70;

/** The words of a text, block by block. */
export function plainText({ doc }: Y.XmlFragment): string {
  const blocks = doc ? layoutOf(doc).textBlocks : [];
  return blocks.map((block) => runsIn(block).map(({ text, node }) => (node ? "\n" : text)).join("")).join("\n");
}

/** Emits `change` after pages were indexed. */
export class Search extends EventTarget {
  readonly #index = new MiniSearch<Entry>({
    idField: "lane",
    fields: ["title", "text"],
    tokenize: terms,
    searchOptions: { prefix: true, fuzzy: (word) => (word.length > 4 ? 0.2 : false), boost: { title: 4 }, combineWith: "AND" },
  });
  readonly #entries = new Map<string, Entry>();
  readonly #due = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly workspace: Workspace) {
    super();
    const { catalog, library } = workspace;
    library.addEventListener("page", (event) => this.#later((event as CustomEvent<string>).detail));
    catalog.watch(() => {
      for (const { lane, title } of catalog.all) if (this.#entries.get(lane)?.title !== title) this.#later(lane);
    });
  }

  get size(): number {
    return this.#entries.size;
  }

  /** How many pages are read and have their text on this device. */
  get complete(): number {
    return [...this.#entries.keys()].filter((lane) => this.workspace.hasArrived(lane)).length;
  }

  /** Reads every page, a few at a time: typing goes first. */
  async readAll(lanes: readonly string[]): Promise<void> {
    const turn = new Turn();
    for (const lane of lanes) {
      this.#read(lane);
      await turn.share();
    }
    this.dispatchEvent(new Event("change"));
  }

  find(query: string): Found[] {
    return this.#index
      .search(query)
      .map(({ id, match }) => ({ page: this.workspace.catalog.page(String(id)), entry: this.#entries.get(String(id))!, words: Object.keys(match) }))
      .filter(({ page }) => page !== null && !page.isArchived)
      .slice(0, MOST)
      .map(({ page, entry, words }) => ({ lane: entry.lane, title: page!.title, ...around(entry.text, [fold(query), ...words]) }));
  }

  #later(lane: string): void {
    this.#due.add(lane);
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      const due = [...this.#due];
      this.#due.clear();
      void this.readAll(due);
    }, REST_MS);
  }

  #read(lane: string): void {
    const page = this.workspace.catalog.page(lane);
    if (!page) return;
    const doc = this.workspace.library.peek(lane);
    const comments = doc.getArray<Y.Map<unknown>>(COMMENTS).map((comment) => `\n${comment.get("text")}`);
    const entry = { lane, title: page.title, text: plainText(doc.getXmlFragment(TEXT)) + comments.join("") };
    const before = this.#entries.get(lane);
    if (before?.title === entry.title && before.text === entry.text) return;
    if (before) this.#index.replace(entry);
    else this.#index.add(entry);
    this.#entries.set(lane, entry);
  }
}

function around(text: string, words: readonly string[]): Omit<Found, "lane" | "title"> {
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
