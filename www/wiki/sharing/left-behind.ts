/** Tells a member about the pages that they put below a page while it moved. Those pages still have the old readers. */
import { element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { addressOf } from "../route.js";
import type { OpenSpaces } from "../spaces/open-spaces.js";
import type { Workspace } from "../workspace.js";

export function leftBehindNotes(spaces: OpenSpaces, { catalog, membership, space }: Workspace): HTMLElement[] {
  if (!spaces.isListed || !space.mayWrite) return [];
  const pages = catalog.leftBehind.filter(({ lane }) => !membership.moves.some((move) => move.page === lane));
  return pages.map((page) => {
    const parent = catalog.departedParent(page.lane);
    const target = parent && spaces.findEditable(parent.lane)?.workspace.space;
    const follow =
      target && target.id !== space.id
        ? action(`Move it to ${target.name}`, { "data-testid": "follow-parent" }, async () => {
            await membership.change((service) => service.move(space.id, page.lane, target.id));
          })
        : null;
    const keep = action("Keep it here", { class: "plain" }, async () => catalog.place(page.lane, null, null));
    return element(
      "span",
      { "data-testid": "left-behind" },
      element("a", { href: addressOf(page) }, page.title),
      ` stayed in ${space.name} when the page above it ${parent?.isDeleted ? "was deleted" : "moved"}. ${space.readers} can read it.`,
      element("span", { class: "buttons" }, follow, keep),
    );
  });
}
