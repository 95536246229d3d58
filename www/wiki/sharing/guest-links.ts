/** The part of the Share dialog that lists, creates and revokes a page's guest links. */
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { action, copyField, redraw } from "../dialog.js";
import { messageOf } from "../note.js";
import { linkTo } from "../route.js";
import type { Service, ShareInfo } from "../service.js";
import type { Workspace } from "../workspace.js";

const HOUR_MS = 3_600_000;
const LIVES: Record<string, number | null> = {
  "After an hour": HOUR_MS,
  "After a day": 24 * HOUR_MS,
  "After 7 days": 7 * 24 * HOUR_MS,
  "After 30 days": 30 * 24 * HOUR_MS,
  Never: null,
};
const WHEN = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

export function guestLinks({ membership, space }: Workspace, page: Page): HTMLElement {
  const list = element("ul", { class: "people guest-links", "data-testid": "guest-links" });
  const load = async (): Promise<void> => {
    try {
      const shares = await membership.service.shares(space.id);
      const rows = shares.filter((share) => share.page === page.lane).map(row);
      redraw(list, ...rows, rows.length === 0 && element("li", { class: "fine" }, "This page has no guest link."));
    } catch (error) {
      redraw(list, element("li", { class: "fine" }, messageOf(error)));
    }
  };
  const change = (run: (service: Service) => Promise<void>): Promise<void> => membership.change(run).finally(load);
  const row = ({ id, person, expiresAtMs, code }: ShareInfo): HTMLElement => {
    const term = expiresAtMs === null ? "Does not expire" : `Until ${WHEN.format(expiresAtMs)}`;
    const revoke = (): Promise<void> => change((service) => service.revokeShare(id));
    return element(
      "li",
      {},
      element(
        "div",
        {},
        element("strong", {}, term),
        element("small", {}, `by ${membership.directory.nameBy(person)}`),
      ),
      space.mayWrite && action("Revoke", { class: "plain", "data-testid": "revoke-guest-link" }, revoke),
      code !== null && copyField("Guest link", "guest-link", linkTo(`#guest=${code}`)),
    );
  };

  const life = element("select", { "data-testid": "guest-expiry" }, ...Object.keys(LIVES).map((it) => new Option(it)));
  life.value = "After 7 days";
  const create = action("Create a guest link", { class: "plain", "data-testid": "create-guest-link" }, () =>
    change((service) => service.share(space.id, page.lane, LIVES[life.value] ?? null)),
  );
  void load();
  return element(
    "section",
    {},
    element("h3", {}, "Guest links"),
    element(
      "p",
      {},
      "Anyone with a link reads this page and its files, live. Guests get no comments, history or other pages.",
    ),
    list,
    space.mayWrite && element("div", { class: "rename" }, element("label", {}, "Expires", life), create),
  );
}
