/** Earlier versions of a page, stored in the page's document. Versions share the blocks that did not change. */
import type { Editor, JSONContent } from "@tiptap/core";
import { isChangeOrigin } from "@tiptap/extension-collaboration";
import type * as Y from "yjs";

/** Continuous editing produces one version in this time. */
const VERSION_INTERVAL_MS = 5 * 60_000;
const STAMP_INTERVAL_MS = 30_000;
/** An edit that removes this many characters always saves a version first. */
const LARGE_DELETION = 20;

export interface Version {
  /** Who edited since the version before. Empty for text that is older than the history. */
  authors: string[];
  /** The time of the last edit, if known. */
  atMs: number | null;
  /** Keys of its top-level blocks, in order. */
  blocks: string[];
}

export class History {
  readonly #versions: Y.Array<Version>;
  /** Block key to the block's JSON. */
  readonly #blocks: Y.Map<string>;
  /** Name to time of last edit, since the newest version. */
  readonly #authors: Y.Map<number>;

  constructor(private readonly doc: Y.Doc) {
    this.#versions = doc.getArray("versions");
    this.#blocks = doc.getMap("version-blocks");
    this.#authors = doc.getMap("authors");
  }

  /** Newest first. */
  get versions(): Version[] {
    return this.#versions.toArray().reverse();
  }

  content({ blocks }: Version): JSONContent {
    return { type: "doc", content: blocks.flatMap((key) => JSON.parse(this.#blocks.get(key) ?? "[]")) };
  }

  /** Adds a version, unless the content is empty or equals the newest version. */
  save({ content = [] }: JSONContent): void {
    if (content.every((block) => block.type === "paragraph" && !block.content)) return;
    const keys = new Map([...this.#blocks].map(([key, json]) => [json, key]));
    let next = this.#blocks.size;
    this.doc.transact(() => {
      const blocks = content.map((block) => {
        const json = JSON.stringify(block);
        const key = keys.get(json) ?? `${this.doc.clientID.toString(36)}.${next++}`;
        if (!keys.has(json)) keys.set(this.#blocks.set(key, json), key);
        return key;
      });
      if (blocks.join() === this.versions[0]?.blocks.join()) return;
      const authors = [...this.#authors.keys()];
      this.#versions.push([{ authors, atMs: authors.length > 0 ? Math.max(...this.#authors.values()) : null, blocks }]);
      this.#authors.clear();
    });
  }

  /** Saves the text as it was before a visit's first edit, before a large deletion, and at intervals. */
  record(editor: Editor, author: () => string): void {
    let savedAtMs = 0;
    editor.on("update", ({ transaction }) => {
      if (!transaction.docChanged || isChangeOrigin(transaction)) return;
      let removed = 0;
      for (const map of transaction.mapping.maps) {
        map.forEach((from, to) => {
          removed += to - from;
        });
      }
      const now = Date.now();
      if (now - savedAtMs > VERSION_INTERVAL_MS || removed >= LARGE_DELETION) {
        this.save(transaction.before.toJSON());
        savedAtMs = now;
      }
      if (now - (this.#authors.get(author()) ?? 0) > STAMP_INTERVAL_MS) this.#authors.set(author(), now);
    });
  }
}
