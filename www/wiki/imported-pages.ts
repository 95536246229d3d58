/**
 * Stores imported pages without sending them, and then opens a few at a time to send them.
 * A provider creates only 256 lanes a minute, so a large import would otherwise hold all its pages in memory.
 */
import type { RemudaProvider } from "remuda/yjs";
import type * as Y from "yjs";
import type { NewPage } from "./catalog.js";
import type { Search } from "./search.js";
import type { Workspace } from "./workspace.js";

/** The most pages that are open and wait for the provider. */
const WINDOW = 64;

export interface ImportedPage extends NewPage {
  room: string;
  fill(doc: Y.Doc): void;
}

export class ImportedPages {
  readonly #sending = new Set<string>();

  constructor(
    private readonly workspace: Workspace,
    private readonly search: Search,
  ) {}

  /** The tree gets the pages after their text is stored, so a reload leaves no page without its text. */
  async add(pages: ImportedPage[]): Promise<void> {
    const { library, index, catalog, tree } = this.workspace;
    const store = async ({ lane, room, fill }: ImportedPage): Promise<void> => {
      const provider = library.open(lane, room, { connect: false });
      await provider.whenLoaded;
      fill(provider.doc);
      await provider.whenStored();
    };
    try {
      await Promise.all([index.whenLoaded, ...pages.map(store)]);
      await index.store(
        pages.map(({ lane }) => [
          lane,
          { version: null, lane, isEmpty: this.workspace.isEmpty(lane), isUnsent: true },
          this.search.textOf(lane),
        ]),
      );
    } finally {
      for (const { lane } of pages) library.release(lane);
    }
    catalog.addAll(pages);
    this.sendMore();
    await tree.whenStored();
  }

  /** Opens the next pages, once half of the window is free. Pages that open together share their requests. */
  sendMore(): void {
    const { index, catalog, library } = this.workspace;
    for (const lane of this.#sending) if (!index.unsent.has(lane)) this.#sending.delete(lane);
    for (const [lane, provider] of library.entries)
      if (index.unsent.has(lane) && !this.#sending.has(lane) && catalog.page(lane)) void this.#send(lane, provider);
    if (this.#sending.size > WINDOW / 2) return;
    for (const lane of index.unsent) {
      if (this.#sending.size === WINDOW) return;
      if (this.#sending.has(lane)) continue;
      if (catalog.page(lane)) void this.#send(lane, this.workspace.page(lane));
      // Unless the page is being added, a reload came before the tree had it.
      else if (!library.isOpen(lane)) index.unsent.delete(lane);
    }
  }

  /** Without its snapshot, each new member would download more, and would then upload one. */
  async #send(lane: string, provider: RemudaProvider): Promise<void> {
    const { index, library } = this.workspace;
    this.#sending.add(lane);
    // A refused page keeps its place in the window, and the badge shows its error.
    const [{ status }] = await Promise.allSettled([provider.whenArchived()]);
    if (status === "fulfilled" || (provider.synced && provider.pendingDurable === 0)) index.unsent.delete(lane);
    library.dispatchEvent(new Event("status"));
  }
}
