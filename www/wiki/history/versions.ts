/** Earlier versions of a page, stored in the page's document. Each holds only its differences from an earlier one. */
import type { JSONContent } from "@tiptap/core";
import { keyOf } from "remuda/tiptap/internal";
import * as Y from "yjs";
import type { Authors, Byline, Id } from "../authors.js";
import type { Displaced } from "../merges/displaced.js";
import { TEXT } from "../names.js";
import { applyDelta, type Delta, deltaOf } from "./delta.js";

const STAMP_INTERVAL_MS = 30_000;

type Edit = [client: number, clock: number, name: string | null];

export interface Version {
  /** The names that the editors since the version before gave themselves. Empty for text that is older than the history. */
  authors: string[];
  /** The Yjs id of each editor's last edit, and the name that they gave. Missing in versions of release 0.2.0. */
  edits?: Edit[];
  /** The time of the last edit, if known. */
  atMs: number | null;
  /** In a version that an earlier release saved, the keys of its top-level blocks. Otherwise empty. */
  blocks: string[];
  id?: string;
  /** The id of the version that `delta` applies to. Null for the empty text. */
  base?: string | null;
  /** Gives the JSON of the top-level blocks. */
  delta?: Delta;
  /** The text that a merge removed directly after this version. */
  displaced?: Displaced;
}

const distinct = (bylines: Byline[]): Byline[] => [...new Map(bylines.map((it) => [JSON.stringify(it), it])).values()];

export class History {
  readonly #versions: Y.Array<Version>;
  /** Block key to the block's JSON. Only earlier releases write it. */
  readonly #blocks: Y.Map<string>;
  /** Name to time of last edit, since the newest version. */
  readonly #authors: Y.Map<number>;
  /** A key starts with the id of a version. */
  readonly #slips: Y.Map<string>;
  /** The version that was last read or saved. The next one usually builds on it. */
  #cached: { version: Version; json: string } | null = null;

  constructor(readonly doc: Y.Doc) {
    this.#versions = doc.getArray("versions");
    this.#blocks = doc.getMap("version-blocks");
    this.#authors = doc.getMap("authors");
    this.#slips = doc.getMap("version-slips");
  }

  /** The last stored one comes first. Versions that were saved offline are not stored in order of time. */
  get versions(): Version[] {
    return this.#versions.toArray().reverse();
  }

  /** Newest first. A version without a time follows the one that it builds on, or else counts as the oldest. */
  get byTime(): Version[] {
    const times = new Map<unknown, number>();
    const timed = this.#versions.toArray().map((version) => {
      const atMs = version.atMs ?? times.get(version.base) ?? 0;
      if (version.id) times.set(version.id, atMs);
      return { version, atMs };
    });
    timed.sort((left, right) => left.atMs - right.atMs);
    return timed.map(({ version }) => version).reverse();
  }

  watch(changed: () => void): void {
    this.#versions.observe(changed);
  }

  /** Throws if the version is damaged. */
  content(version: Version): JSONContent {
    if (!version.delta)
      return { type: "doc", content: version.blocks.flatMap((key) => JSON.parse(this.#blocks.get(key) ?? "[]")) };
    const json = this.#json(version);
    if (json === null) throw new Error("This version is damaged. Choose another one.");
    return { type: "doc", content: JSON.parse(json) };
  }

  /** A version and those that it builds on, oldest first. */
  #chain(version: Version): Version[] {
    const chain = [version];
    for (const other of this.versions)
      if (other.id && other !== version && other.id === chain.at(-1)?.base) chain.push(other);
    return chain.reverse();
  }

  /** Null if the version or one of its bases is damaged or missing. */
  #json(version: Version): string | null {
    const chain = this.#chain(version);
    if (chain[0]?.base) return null;
    const known = this.#cached ? chain.indexOf(this.#cached.version) : -1;
    try {
      const start = known < 0 ? "" : (this.#cached?.json ?? "");
      const json = chain.slice(known + 1).reduce((base, { delta = [] }) => applyDelta(base, delta), start);
      this.#cached = { version, json };
      return json;
    } catch {
      return null;
    }
  }

  /** The people who edited the text since the version before. */
  editors({ edits, authors: names }: Version, authors: Authors): Byline[] {
    const signed = edits?.map(([client, clock, name]) => authors.of([{ client, clock }], { name: name ?? "Someone" }));
    return distinct(signed ?? names.map((name) => authors.of([], { name })));
  }

  /** The people who stored the version's copy of the text. The editors have signed their edits, but not this copy. */
  recorders(version: Version, authors: Authors): Byline[] {
    const ids = version.blocks.flatMap((key): Id | never[] => this.#blocks._map.get(key)?.id ?? []);
    const chain = new Set(this.#chain(version));
    for (let item = this.#versions._start; item; item = item.right) {
      for (const [index, stored] of item.deleted ? [] : item.content.getContent().entries())
        if (chain.has(stored)) ids.push({ client: item.id.client, clock: item.id.clock + index });
    }
    return distinct(ids.map((id) => authors.of([id], { name: "Someone" })));
  }

  /**
   * Adds a version, unless the content is empty or equals the newest version.
   * This tab's edits from `ownClock` on are not in `content`.
   */
  save({ content = [] }: JSONContent, ownClock = Infinity): void {
    if (content.every((block) => block.type === "paragraph" && !block.content)) return;
    const [json, [newest]] = [JSON.stringify(content), this.versions];
    const base = newest?.delta ? this.#json(newest) : null;
    if (json === (base ?? (newest && !newest.delta && JSON.stringify(this.content(newest).content)))) return;
    this.#add(json, base, ownClock);
  }

  hasDisplaced({ key, text }: Displaced): boolean {
    return this.versions.some(({ displaced }) => displaced?.key === key && displaced.text.length >= text.length);
  }

  /** Adds a version of the page before a merge, unless the history has that loss already. */
  saveDisplaced({ content = [] }: JSONContent, displaced: Displaced): void {
    const { versions } = this;
    if (this.hasDisplaced(displaced)) return;
    const base = versions[0]?.delta ? this.#json(versions[0]) : null;
    this.#add(JSON.stringify(content), base, Infinity, { displaced, atMs: Date.now() });
  }

  /** `base` is the JSON of the newest version, if the new one can build on it. */
  #add(json: string, base: string | null, ownClock: number, more: Partial<Version> = {}): void {
    const [authors, [newest]] = [[...this.#authors.keys()], this.versions];
    const version: Version = {
      authors,
      edits: this.#newEdits(ownClock),
      atMs: authors.length > 0 ? Math.max(...this.#authors.values()) : null,
      blocks: [],
      id: this.#nextId,
      base: base === null ? null : (newest?.id ?? null),
      delta: deltaOf(base ?? "", json),
      ...more,
    };
    this.doc.transact(() => {
      this.#versions.push([version]);
      this.#authors.clear();
    });
    this.#cached = { version, json };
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

  /** Notes who is editing, for the next version. */
  stamp(author: string): void {
    if (Date.now() - (this.#authors.get(author) ?? 0) > STAMP_INTERVAL_MS) this.#authors.set(author, Date.now());
  }

  /** Adds a word that its typist is correcting to the newest version. Returns its key, or null without such a version. */
  saveSlip(word: string): string | null {
    const version = this.versions[0]?.id;
    if (!version) return null;
    const key = `${version} ${this.#nextId}`;
    this.#slips.set(key, word);
    return key;
  }

  forgetSlip(key: string): void {
    this.#slips.delete(key);
  }

  /** The words that were corrected as they were typed, between this version and the next. */
  slips({ id }: Version): string[] {
    return [...this.#slips].flatMap(([key, word]) => (key.startsWith(`${id} `) ? String(word).trim() : []));
  }

  /** The Yjs clock of this tab's next edit. */
  get clock(): number {
    return Y.getState(this.doc.store, this.doc.clientID);
  }

  get #nextId(): string {
    return keyOf(Y.createID(this.doc.clientID, this.clock));
  }
}
