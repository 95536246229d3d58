/** A reloaded tab cannot read the chosen files again, so it says how far their import came. */
import { element, grouped } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { showNote } from "../note.js";

const KEY = "wiki interrupted import";

/** Until `signal` aborts, leaving the tab needs a confirmation, and leaves a note for its next start. */
export function guardImport(added: () => number, signal: AbortSignal): void {
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal });
  addEventListener("pagehide", () => sessionStorage.setItem(KEY, grouped(added())), { signal });
  addEventListener("pageshow", () => sessionStorage.removeItem(KEY), { signal });
}

export function showInterruptedImport(): void {
  const added = sessionStorage.getItem(KEY);
  if (added === null) return;
  sessionStorage.removeItem(KEY);
  const text =
    added === "0"
      ? "The import was interrupted. Import the files again."
      : `The import was interrupted after page ${added}. Archive its pages, and import the files again.`;
  const dismiss = action("Dismiss", { class: "plain" }, async () => showNote("import"));
  showNote("import", text, element("span", { class: "buttons" }, dismiss));
}
