/** The part of the Share dialog that lists, creates and revokes a page's guest links. */
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { action, copyField, redraw } from "../dialog.js";
import { messageOf } from "../note.js";
import { linkTo } from "../route.js";
import type { Service, ShareInfo } from "../service.js";
import type { Workspace } from "../workspace.js";
import { requireInPlace } from "./outdated.js";

const HOUR_MS = 3_600_000;
const LIVES: Record<string, number | null> = {
  "After an hour": HOUR_MS,
  "After a day": 24 * HOUR_MS,
  "After 7 days": 7 * 24 * HOUR_MS,
  "After 30 days": 30 * 24 * HOUR_MS,
  Never: null,
};
const WHEN = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** The guest links of a page and of the pages below it. */
export class GuestLinks {
  /** The links that the dialog shows. Null until they are known. */
  shares: ShareInfo[] | null = null;
  readonly #listeners: { draw(shares: ShareInfo[]): void; fail?(error: unknown): void }[] = [];

  constructor(
    private readonly workspace: Workspace,
    private readonly page: Page,
  ) {
    void this.#load();
  }

  follow(draw: (shares: ShareInfo[]) => void, fail?: (error: unknown) => void): void {
    this.#listeners.push({ draw, ...(fail && { fail }) });
  }

  change(run: (service: Service) => Promise<void>): Promise<void> {
    return this.workspace.membership.change(run).finally(() => this.#load());
  }

  /** With a `title`, the row names its page and leaves out the address. */
  row({ id, person, expiresAtMs, code }: ShareInfo, title?: string): HTMLElement {
    const { membership, space } = this.workspace;
    const term = expiresAtMs === null ? "Does not expire" : `Until ${WHEN.format(expiresAtMs)}`;
    const maker = `by ${membership.directory.nameBy(person)}`;
    const revoke = (): Promise<void> => this.change((service) => service.revokeShare(id));
    return element(
      "li",
      {},
      element(
        "div",
        {},
        element("strong", { dir: "auto" }, title ?? term),
        element("small", {}, title ? `${term}, ${maker}` : maker),
      ),
      space.mayWrite && action("Revoke", { class: "plain", "data-testid": "revoke-guest-link" }, revoke),
      code !== null && !title && copyField("Guest link", "guest-link", linkTo(`#guest=${code}`)),
    );
  }

  async #load(): Promise<void> {
    const { catalog, membership, space } = this.workspace;
    try {
      const all = await membership.service.shares(space.id);
      const lanes = new Set(catalog.branch(this.page.lane).map(({ lane }) => lane));
      this.shares = all.filter((share) => lanes.has(share.page));
      for (const { draw } of this.#listeners) draw(this.shares);
    } catch (error) {
      for (const { fail } of this.#listeners) fail?.(error);
    }
  }
}

export function guestSection(workspace: Workspace, page: Page, links: GuestLinks): HTMLElement {
  const { space } = workspace;
  const list = element("ul", { class: "people guest-links", "data-testid": "guest-links" });
  const say = (text: string): void => redraw(list, element("li", { class: "fine" }, text));
  const draw = (shares: ShareInfo[]): void => {
    const own = shares.filter((share) => share.page === page.lane);
    if (own.length > 0) redraw(list, ...own.map((share) => links.row(share)));
    else say(shares.length > 0 ? "Only pages below this one have guest links." : "This page has no guest link.");
  };
  links.follow(draw, (error) => say(messageOf(error)));

  const life = element("select", { "data-testid": "guest-expiry" }, ...Object.keys(LIVES).map((it) => new Option(it)));
  life.value = "After 7 days";
  const create = action("Create a guest link", { class: "plain", "data-testid": "create-guest-link" }, async () => {
    requireInPlace(workspace, page);
    await links.change((service) => service.share(space.id, page.lane, LIVES[life.value] ?? null));
  });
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
