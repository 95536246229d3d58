/**
 * Stores imported pages without sending them, and then opens a few at a time to send them.
 * A provider creates only 256 lanes a minute, so a large import would otherwise hold all its pages in memory.
 */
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
    const { library, index, catalog } = this.workspace;
    const waiting = library.entries.filter(
      ([lane, { synced, pendingDurable }]) => index.unsent.has(lane) && (!synced || pendingDurable > 0),
    );
    let room = waiting.length > WINDOW / 2 ? 0 : WINDOW - waiting.length;
    for (const lane of index.unsent) {
      if (room === 0) return;
      if (library.isOpen(lane)) continue;
      if (catalog.page(lane)) this.workspace.page(lane);
      // A reload came before the tree had this page.
      else index.unsent.delete(lane);
      room--;
    }
  }
}
