/** Tells a member about their moves that the server has not finished. */
import { element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import type { Membership } from "../membership.js";
import { showNote } from "../note.js";
import type { MoveInfo } from "../service.js";
import type { OpenSpaces } from "../spaces/open-spaces.js";

export function showUnfinishedMoves(membership: Membership, spaces: OpenSpaces): void {
  const note = ({ id, from, page, error }: MoveInfo): HTMLElement => {
    const title = spaces.get(from)?.workspace.catalog.page(page)?.title ?? "A page";
    if (!error) return element("span", {}, `${title} is moving. Until then, its earlier readers see every edit. `);
    const stop = action("Stop trying", { class: "plain" }, () => membership.change((it) => it.giveUpMove(id)));
    const text = `${title} has not finished moving. The wiki keeps trying. Cause: ${error}`;
    return element("span", {}, text, element("span", { class: "buttons" }, stop));
  };
  spaces.addEventListener("change", () => showNote("moving", ...membership.moves.map(note)));
}
