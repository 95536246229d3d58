/** A space that this tab has open, with its search and its work in the background. */
import { prefetchImages } from "../files/prefetch.js";
import { ImportedPages } from "../imported-pages.js";
import { Loader } from "../loader.js";
import { showError } from "../note.js";
import { addressOf } from "../route.js";
import { Search } from "../search.js";
import type { Workspace } from "../workspace.js";

export class OpenSpace {
  readonly search: Search;
  readonly imported: ImportedPages;
  readonly loader: Loader;
  /** Resolves when the client is open and the stored tree is read. */
  readonly whenConnected: Promise<void>;
  /** Whether the member was out of the space at some time. The client has then halted for good. */
  wasRefused = false;

  constructor(readonly workspace: Workspace) {
    this.search = new Search(workspace);
    this.imported = new ImportedPages(workspace, this.search);
    this.loader = new Loader(workspace, this.search, this.imported);
    this.whenConnected = this.#connect();
    // A failed connection is reported through `whenConnected`.
    void Promise.allSettled([this.loader.whenLoaded]);
    if (workspace.space.isPrivate) this.#rememberState();
  }

  /** Whether this device has edits or files that the provider lacks. */
  get hasUnsent(): boolean {
    const { library, files, index, otherTabs } = this.workspace;
    const { unlisted, uncounted } = otherTabs;
    const isPending = [...library.providers, ...unlisted].some((it) => it.pendingDurable > 0);
    return isPending || Boolean(uncounted) || files.uploads.length + index.unsent.size > 0;
  }

  async #connect(): Promise<void> {
    const { files, tree, space, index, remuda } = this.workspace;
    await index.whenLoaded;
    this.#forgetDeleted();
    files.follow(await remuda);
    await tree.whenLoaded;
    this.search
      .start()
      .then(() => this.loader.whenLoaded)
      .then(() => prefetchImages(files, space.remembered))
      .catch(showError);
  }

  /** The package deletes its copy of a deleted page, but the search index has the text too. */
  #forgetDeleted(): void {
    const { catalog, index } = this.workspace;
    const forget = (): void => {
      const stored = catalog.entries.filter(
        ({ lane, isDeleted }) => isDeleted && index.summaries.get(lane)?.isEmpty === false,
      );
      void index.store(
        stored.map(({ lane }) => [lane, { version: null, lane, isEmpty: true }, { text: "", terms: "" }]),
      );
    };
    catalog.watch((changed) => changed ?? forget());
    forget();
  }

  /** The next start uses these notes to choose the spaces that it opens, and their order. */
  #rememberState(): void {
    const { catalog, library, files, space, tree, closed, otherTabs } = this.workspace;
    const remember = (write: () => void): void => {
      try {
        write();
      } catch (error) {
        console.warn("The state of a space was not stored.", error);
      }
    };
    catalog.watch((changed) => {
      if (changed) return;
      const lanes = catalog.all.flatMap(({ lane, formerLanes }) => [lane, ...formerLanes]);
      remember(() => space.remembered.set("addresses", lanes.map((lane) => addressOf({ lane })).join("")));
    });
    // Every tab writes this note, so each compares it with the stored edits again.
    const noteUnsent = (): void => {
      const { hasUnsent } = this;
      if (closed.aborted || hasUnsent === (space.remembered.get("hasUnsent") ?? false)) return;
      const isKnown = otherTabs.uncounted !== null && files.pendingDurable === 0 && (tree.synced || space.hasLeft);
      // In a lost space, another tab may have discarded the edits that this one still shows.
      if (hasUnsent ? !space.hasLeft : isKnown) remember(() => space.remembered.set("hasUnsent", hasUnsent));
    };
    for (const source of [library, files]) source.addEventListener("status", noteUnsent);
  }
}
