import type * as Y from "yjs";
import { guardListeners } from "./listeners.js";

/** The provider of a subdocument. */
export interface Child {
  readonly isDestroyed: boolean;
  readonly pendingDurable: number;
  on(name: "sync", listener: (isSynced: boolean) => void): unknown;
  destroy(): void;
}

/** The documents that the application has given a provider itself. */
const claimed = new WeakSet<Y.Doc>();
const automatic = new WeakMap<Y.Doc, Child>();
/** The subdocument whose automatic provider is being constructed. */
let opening: Y.Doc | null = null;

/** Called for each new provider. One that the application makes replaces the automatic one. */
export function claim(doc: Y.Doc): void {
  if (doc === opening) return;
  claimed.add(doc);
  automatic.get(doc)?.destroy();
}

/** Gives each loaded or edited subdocument of a document a provider, unless the application does. */
export class Subdocuments<Provider extends Child> {
  readonly #providers = new Map<Y.Doc, Provider>();
  /** The application has the rest of this turn to claim these. */
  readonly #due = new Set<Y.Doc>();

  constructor(
    doc: Y.Doc,
    private readonly signal: AbortSignal,
    private readonly open: (subdocument: Y.Doc) => Provider,
  ) {
    const want = (subdocument: Y.Doc): void => {
      this.#due.add(subdocument);
      queueMicrotask(() => this.#openDue());
    };
    const changed = ({ added, loaded }: Record<"added" | "loaded", Set<Y.Doc>>): void => {
      for (const subdocument of new Set([...added, ...loaded])) {
        guardListeners(subdocument);
        if (loaded.has(subdocument) || subdocument.shouldLoad || subdocument.store.clients.size > 0) want(subdocument);
        else subdocument.once("update", () => want(subdocument));
      }
    };
    changed({ added: doc.subdocs, loaded: new Set() });
    doc.on("subdocs", changed);
    signal.addEventListener("abort", () => doc.off("subdocs", changed));
  }

  /** The automatic providers. One that was destroyed stays until its edits are durable. */
  get all(): Provider[] {
    this.#openDue();
    for (const [subdocument, provider] of this.#providers)
      if (provider.isDestroyed && provider.pendingDurable === 0) this.#providers.delete(subdocument);
    return [...this.#providers.values()];
  }

  #openDue(): void {
    for (const subdocument of this.#due) {
      this.#due.delete(subdocument);
      if (this.signal.aborted || claimed.has(subdocument) || this.#providers.has(subdocument)) continue;
      opening = subdocument;
      const provider = this.open(subdocument);
      opening = null;
      automatic.set(subdocument, provider);
      this.#providers.set(subdocument, provider);
      // This settles the subdocument's own `whenLoaded` and `whenSynced`.
      provider.on("sync", (isSynced) => subdocument.emit("sync", [isSynced, subdocument]));
      // One that was unloaded in the turn of its last edit still has to send that edit.
      if (subdocument.isDestroyed) provider.destroy();
    }
  }
}
