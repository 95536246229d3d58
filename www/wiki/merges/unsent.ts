/**
 * Opens the pages with unsent edits when the wiki starts. The package would otherwise merge and send those edits
 * without a document, and the wiki could not see what that merge removes.
 * The list is read before the client opens. It is only a hint: `OtherTabs` finds every stored edit a moment later.
 */
import { TEXT } from "../names.js";
import type { Workspace } from "../workspace.js";

export function openUnsentPages(workspace: Workspace): void {
  const { library, space, tree } = workspace;
  const { remembered } = space;
  const waiting = new Set<string>();
  const change = (lane: string, isUnsent: boolean): void => {
    const { [lane]: known, ...others } = remembered.get("unsent") ?? {};
    try {
      if (!isUnsent) remembered.set("unsent", others);
      else if (!known) remembered.set("unsent", { ...others, [lane]: workspace.roomOf(lane) });
    } catch (error) {
      console.warn("The list of pages with unsent edits was not stored.", error);
    }
  };
  for (const [lane, room] of Object.entries(remembered.get("unsent") ?? {})) {
    library.open(lane, room);
    waiting.add(lane);
  }
  library.follow((lane, provider) => {
    if (provider === tree) return;
    provider.doc.on("afterTransaction", ({ local, origin, changed, changedParentTypes }) => {
      // Only the editor gives its transactions an origin. The pages of an import are new, so nothing merges with them.
      const isImport =
        origin === null && (changedParentTypes as Map<unknown, unknown>).has(provider.doc.getXmlFragment(TEXT));
      if (!local || isImport || changed.size === 0) return;
      waiting.add(lane);
      // Another tab may have taken the page off the list.
      change(lane, true);
    });
    provider.on("sync-status", ({ pending }) => {
      if (pending === 0 && provider.synced && waiting.delete(lane)) change(lane, false);
    });
  });
}
