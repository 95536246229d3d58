/** The guest links of the pages below a page. A move names them, because they keep publishing in the new space. */
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { redraw } from "../dialog.js";
import type { ShareInfo } from "../service.js";
import type { Workspace } from "../workspace.js";
import type { GuestLinks } from "./guest-links.js";

export function branchLinks({ catalog }: Workspace, page: Page, links: GuestLinks): HTMLElement {
  const list = element("ul", { class: "people guest-links", "data-testid": "branch-links" });
  const warning = element("p", {});
  const part = element("div", { hidden: "" }, warning, list);
  links.follow((shares: ShareInfo[]) => {
    const below = shares.filter((share) => share.page !== page.lane);
    const one = shares.length === 1;
    part.hidden = shares.length === 0;
    list.hidden = below.length === 0;
    warning.replaceChildren(
      element("strong", {}, `${one ? "A guest link" : `${shares.length} guest links`} will show later edits too.`),
      ` Revoke ${one ? "it" : "them"} first to keep those private.`,
    );
    redraw(list, ...below.map((share) => links.row(share, catalog.page(share.page)?.title)));
  });
  return part;
}
