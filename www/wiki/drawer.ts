/** In a narrow window, the list of pages is a drawer over the page. It holds the focus while it is open. */
import { byTestId } from "../shared/dom.js";

const isOpen = (): boolean => document.body.dataset.side === "open";

export function showDrawer(opens: boolean): void {
  if (!opens && isOpen() && byTestId("side").contains(document.activeElement)) byTestId("open-side").focus();
  document.body.dataset.side = opens ? "open" : "closed";
  byTestId("open-side").setAttribute("aria-expanded", String(opens));
  byTestId("scrim").hidden = !opens;
  if (opens) byTestId("close-side").focus();
}

/** Tab goes round in the drawer, because the page behind it cannot be used. */
function keepFocus(event: KeyboardEvent): void {
  const first = byTestId("close-side");
  // A wide window shows the list beside the page, without this button.
  if (event.key !== "Tab" || !isOpen() || !first.offsetParent) return;
  const last = byTestId("archive");
  const [edge, next] = event.shiftKey ? [first, last] : [last, first];
  if (event.target !== edge) return;
  event.preventDefault();
  next.focus();
}

export function installDrawer(): void {
  byTestId("open-side").addEventListener("click", () => showDrawer(true));
  for (const id of ["close-side", "scrim"]) byTestId(id).addEventListener("click", () => showDrawer(false));
  byTestId("side").addEventListener("keydown", keepFocus);
}
