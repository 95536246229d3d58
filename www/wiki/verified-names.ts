/**
 * Remembers the content whose author this browser has verified.
 * The copy of a moved page is new to every browser, and may arrive as a snapshot that lacks the authors' signatures.
 */
import { toBase64 } from "lib0/buffer";
import { digest } from "lib0/hash/sha256";
import * as Y from "yjs";
import type { Id } from "./authors.js";
import type { Page } from "./catalog.js";
import type { Remembered } from "./memory.js";

const DIGEST_BYTES = 18;
/** The latest digests are stored. They take 270 kB of the local storage. */
const MAX_DIGESTS = 10_000;

export class VerifiedNames {
  readonly #firstLane: string;
  readonly #known: Set<string>;
  #unstored: string[] = [];

  constructor(
    private readonly doc: Y.Doc,
    { lane, formerLanes }: Pick<Page, "lane" | "formerLanes">,
    private readonly remembered: Pick<Remembered, "get" | "set">,
  ) {
    this.#firstLane = formerLanes[0] ?? lane;
    this.#known = new Set(remembered.get("verified"));
  }

  /** Whether this browser has verified `person` as the author of exactly this content. */
  has(ids: readonly Id[], person: string): boolean {
    return this.#known.has(this.#digestOf(ids, person));
  }

  add(ids: readonly Id[], person: string): void {
    const added = this.#digestOf(ids, person);
    if (this.#known.has(added)) return;
    this.#known.add(added);
    if (this.#unstored.length === 0) queueMicrotask(() => this.#store());
    this.#unstored.push(added);
  }

  /** A snapshot can put any content at an id, so the digest covers the content and its place. */
  #digestOf(ids: readonly Id[], person: string): string {
    const described = [this.#firstLane, person, ids.map((id) => describe(this.doc, id))];
    const bytes = new TextEncoder().encode(JSON.stringify(described));
    return toBase64(digest(bytes).subarray(0, DIGEST_BYTES));
  }

  #store(): void {
    const stored = this.remembered.get("verified") ?? [];
    const digests = new Set([...stored, ...this.#unstored.splice(0)]);
    try {
      this.remembered.set("verified", [...digests].slice(-MAX_DIGESTS));
    } catch (error) {
      console.warn("The verified names were not stored.", error);
    }
  }
}

function describe({ store }: Y.Doc, { client, clock }: Id): unknown[] {
  const item = clock < Y.getState(store, client) ? Y.getItem(store, Y.createID(client, clock)) : null;
  if (!(item instanceof Y.Item) || item.deleted) return [client, clock];
  const parent = (item.parent as Y.AbstractType<unknown>)._item?.id;
  const value = item.content.getContent()[clock - item.id.clock];
  // The children of a shared type have their own authors.
  return [client, clock, parent, item.parentSub, value instanceof Y.AbstractType ? null : value];
}
