/** Tells a member about their pages that a teammate has archived without having received their work. */
import { element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { addressOf } from "../route.js";
import type { Workspace } from "../workspace.js";

/** Marks each page in the tree at its first edit of an offline spell. */
export function markOfflineEdits({ library, catalog, tree }: Workspace): void {
  const marked = new Set<string>();
  tree.on("status", () => marked.clear());
  library.follow((lane, provider) => {
    if (provider === tree) return;
    provider.doc.on("afterTransaction", ({ local, origin, changed }) => {
      // Only the editor gives its transactions an origin.
      if (!local || origin === null || changed.size === 0 || marked.has(lane)) return;
      if (navigator.onLine && tree.remuda?.status.connection !== "waiting") return;
      marked.add(lane);
      catalog.markWrittenOffline(lane);
    });
  });
}

export function archivedNotes({ catalog, space }: Workspace): HTMLElement[] {
  return (space.mayWrite ? catalog.archivedUnseen : []).map((page) => {
    const root = [...catalog.ancestors(page), page].find(({ isArchiveRoot }) => isArchiveRoot);
    const cause = root === page ? "it was archived while you wrote" : `${root?.title} above it was archived`;
    const restore = async (): Promise<void> => catalog.archive(page.lane, false);
    return element(
      "span",
      { class: "displaced", "data-testid": "archived-unseen" },
      element("a", { href: addressOf(page), dir: "auto" }, page.title),
      ` is in the archive, because ${cause}.`,
      element(
        "span",
        { class: "buttons" },
        action("Restore it", { "data-testid": "restore-unseen" }, restore),
        action("Dismiss", { class: "plain" }, async () => catalog.acceptArchival(page.lane)),
      ),
    );
  });
}
