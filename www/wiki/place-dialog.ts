/** Moves a page, with the pages below it, to another place in the tree. */
import { element } from "../shared/dom.js";
import type { Catalog, Page } from "./catalog.js";
import { openDialog, submitForm } from "./dialog.js";

export function openPlaceDialog(catalog: Catalog, page: Page, moved: () => void): void {
  const parents = catalog.outline().filter(({ lane }) => catalog.canPlace(page.lane, lane));
  const parent = element(
    "select",
    { "data-testid": "place-parent" },
    new Option("Top level", ""),
    ...parents.map((other) => new Option(catalog.path(other), other.lane, false, other.lane === page.parent)),
  );
  const before = element("select", { "data-testid": "place-before" });
  const drawPositions = (): void => {
    const siblings = catalog.children(parent.value || null).filter(({ lane }) => lane !== page.lane);
    const options = siblings.map(({ title, lane }) => new Option(`Before ${title}`, lane));
    before.replaceChildren(...options, new Option("At the end", "", true, true));
  };
  const move = (): void => {
    catalog.place(page.lane, parent.value || null, before.value || null);
    dialog.close();
    moved();
  };
  parent.addEventListener("change", drawPositions);
  drawPositions();
  const fields = [element("label", {}, "Under", parent), element("label", {}, "Position", before)];
  const dialog = openDialog("place", `Move “${page.title}”`, submitForm("Move", move, ...fields));
}
