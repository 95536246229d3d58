/** The wiki's documents. The `Closer` releases the pages that nobody holds. */
import type { Remuda } from "remuda";
import { RemudaProvider, type Room } from "remuda/yjs";
import * as Y from "yjs";
import type { StartingTexts } from "./start.js";

/** Why a document must stay open. */
type Hold = "shown" | "note" | "transfer";

/**
 * Events: `page` when a document changes and `edit` when this tab changed it, both with its key;
 * `status` when a document's state changes; `snapshot` when one was published.
 */
export class Library extends EventTarget {
  readonly #providers = new Map<string, RemudaProvider>();
  readonly #holds = new Set<{ reason: Hold; key: string }>();
  readonly #followers: ((key: string, provider: RemudaProvider) => void)[] = [];

  constructor(
    private readonly remuda: Promise<Remuda>,
    readonly startingTexts: StartingTexts,
  ) {
    super();
  }

  get providers(): RemudaProvider[] {
    return [...this.#providers.values()];
  }

  get entries(): [key: string, RemudaProvider][] {
    return [...this.#providers];
  }

  isOpen(key: string): boolean {
    return this.#providers.has(key);
  }

  /** Keeps a document open until the returned function is called. */
  hold(reason: Hold, key: string): () => void {
    const hold = { reason, key };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  isHeld(key: string, reason?: Hold): boolean {
    return [...this.#holds].some((hold) => hold.key === key && (reason ?? hold.reason) === hold.reason);
  }

  /** Closes a document. It stays stored on this device. */
  release(key: string): void {
    const provider = this.#providers.get(key);
    this.#providers.delete(key);
    provider?.doc.destroy();
  }

  /** Calls back for every document that is open, and for each later one before it has loaded. */
  follow(opened: (key: string, provider: RemudaProvider) => void): void {
    this.#followers.push(opened);
    for (const [key, provider] of this.#providers) opened(key, provider);
  }

  /** Returns the same provider for the same `key`, which for a page is its lane. */
  open(key: string, room: Room, { presence = false, connect = true } = {}): RemudaProvider {
    const known = this.#providers.get(key);
    if (known) return known;
    const base = this.startingTexts.get(key)?.() ?? null;
    const provider = new RemudaProvider(this.remuda, room, new Y.Doc(), { base, presence, connect });
    this.#providers.set(key, provider);
    // Shown before the connection opens. The origin tells the provider that this is not an edit.
    if (base) Y.applyUpdate(provider.doc, base, provider);
    provider.doc.on("update", (_, origin) => {
      this.dispatchEvent(new CustomEvent("page", { detail: key }));
      if (origin !== provider) this.dispatchEvent(new CustomEvent("edit", { detail: key }));
    });
    provider.on("snapshot", () => this.dispatchEvent(new Event("snapshot")));
    for (const name of ["sync-status", "assurance", "sync"] as const) {
      provider.on(name, () => this.dispatchEvent(new Event("status")));
    }
    for (const opened of this.#followers) opened(key, provider);
    return provider;
  }

  /** The open document, or else a copy of its starting text. */
  peek(key: string): Y.Doc {
    const open = this.#providers.get(key);
    if (open) return open.doc;
    const [doc, text] = [new Y.Doc(), this.startingTexts.get(key)?.()];
    if (text) Y.applyUpdate(doc, text);
    return doc;
  }

  close(): void {
    for (const { doc } of this.#providers.values()) doc.destroy();
  }
}
