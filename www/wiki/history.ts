/** Earlier versions of a page, stored in the page's document. Versions share the blocks that did not change. */
import type { Editor, JSONContent } from "@tiptap/core";
import { isChangeOrigin } from "@tiptap/extension-collaboration";
import * as Y from "yjs";
import type { Authors, Byline, Id } from "./authors.js";
import { TEXT } from "./names.js";

/** Continuous editing produces one version in this time. */
const VERSION_INTERVAL_MS = 5 * 60_000;
const STAMP_INTERVAL_MS = 30_000;
/** An edit that removes this many characters always saves a version first. */
const LARGE_DELETION = 20;

type Edit = [client: number, clock: number, name: string | null];

export interface Version {
  /** The names that the editors since the version before gave themselves. Empty for text that is older than the history. */
  authors: string[];
  /** The Yjs id of each editor's last edit, and the name that they gave. Missing in versions of release 0.2.0. */
  edits?: Edit[];
  /** The time of the last edit, if known. */
  atMs: number | null;
  /** Keys of its top-level blocks, in order. */
  blocks: string[];
}

const distinct = (bylines: Byline[]): Byline[] => [...new Map(bylines.map((it) => [JSON.stringify(it), it])).values()];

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

  /** The people who edited the text since the version before. */
  editors({ edits, authors: names }: Version, authors: Authors): Byline[] {
    const signed = edits?.map(([client, clock, name]) => authors.of([{ client, clock }], { name: name ?? "Someone" }));
    return distinct(signed ?? names.map((name) => authors.of([], { name })));
  }

  /** The people who stored the version's copy of the text. The editors have signed their edits, but not this copy. */
  recorders(version: Version, authors: Authors): Byline[] {
    const ids = version.blocks.flatMap((key): Id | never[] => this.#blocks._map.get(key)?.id ?? []);
    for (let item = this.#versions._start; item; item = item.right) {
      const index = item.deleted ? -1 : item.content.getContent().indexOf(version);
      if (index >= 0) ids.push({ client: item.id.client, clock: item.id.clock + index });
    }
    return distinct(ids.map((id) => authors.of([id], { name: "Someone" })));
  }

  /**
   * Adds a version, unless the content is empty or equals the newest version.
   * This tab's edits from `ownClock` on are not in `content`.
   */
  save({ content = [] }: JSONContent, ownClock = Infinity): void {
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
      const atMs = authors.length > 0 ? Math.max(...this.#authors.values()) : null;
      this.#versions.push([{ authors, edits: this.#newEdits(ownClock), atMs, blocks }]);
      this.#authors.clear();
    });
  }

  /** The text shows who inserted something, also if they left no stamp. Only the stamps show who deleted something. */
  #newEdits(ownClock: number): Edit[] {
    const listed = new Map<number, number>();
    for (const [client, clock] of this.#versions.toArray().flatMap(({ edits = [] }) => edits))
      listed.set(client, Math.max(clock, listed.get(client) ?? -1));
    const edits = new Map<number, Edit>();
    const note = ({ id: { client, clock }, length }: Y.Item, name: string | null): void => {
      const last = Math.min(clock + length, client === this.doc.clientID ? ownClock : Infinity) - 1;
      if (last < clock || last <= (listed.get(client) ?? -1)) return;
      edits.set(client, [client, Math.max(last, edits.get(client)?.[1] ?? -1), name]);
    };
    const walk = (first: Y.Item | null): void => {
      for (let item = first; item; item = item.right) {
        if (item.deleted) continue;
        note(item, null);
        if (item.content instanceof Y.ContentType) walk(item.content.type._start);
      }
    };
    walk(this.doc.getXmlFragment(TEXT)._start);
    for (const [name, stamp] of this.#authors._map) if (!stamp.deleted) note(stamp, name);
    return [...edits.values()];
  }

  /** Saves the text as it was before a visit's first edit, before a large deletion, and at intervals. */
  record(editor: Editor, author: () => string): void {
    let [savedAtMs, ownClock] = [0, 0];
    editor.on("beforeTransaction", ({ transaction }) => {
      if (transaction.docChanged) ownClock = Y.getState(this.doc.store, this.doc.clientID);
    });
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
        this.save(transaction.before.toJSON(), ownClock);
        savedAtMs = now;
      }
      if (now - (this.#authors.get(author()) ?? 0) > STAMP_INTERVAL_MS) this.#authors.set(author(), now);
    });
  }
}
