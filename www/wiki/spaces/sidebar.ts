/** The list at the side: the pages of all members, and then each private space with its pages. */
import { byTestId, element, graphic, say } from "../../shared/dom.js";
import { UnreadThreads } from "../comments/unread-threads.js";
import type { Membership } from "../membership.js";
import { addressOfSpace } from "../route.js";
import { HOME } from "../service.js";
import { Tree } from "../tree.js";
import type { Workspace } from "../workspace.js";
import type { OpenSpaces } from "./open-spaces.js";
import type { Space } from "./space.js";
import { askNewSpace, openSpaceSettings } from "./space-dialog.js";

const ICONS = {
  lock: "M4 7.5h8V13H4zM5.5 7.5V5a2.5 2.5 0 015 0v2.5",
  people: "M8 8a2.3 2.3 0 100-4.6A2.3 2.3 0 008 8zM3.5 13c.5-4 8.5-4 9 0",
  plus: "M8 3v10M3 8h10",
};

const icon = (name: keyof typeof ICONS): SVGElement =>
  graphic("svg", { viewBox: "0 0 16 16", "aria-hidden": "true" }, graphic("path", { d: ICONS[name] }));

interface Section {
  element: HTMLElement;
  draw(): void;
}

export class Sidebar {
  readonly #sections = new Map<string, Section>();
  readonly #trees = new Map<Workspace, Tree>();

  constructor(
    private readonly membership: Membership,
    private readonly spaces: OpenSpaces,
    private readonly addPage: (space: string) => void,
  ) {
    spaces.addEventListener("change", () => this.#draw());
    byTestId("add-page").addEventListener("click", () => addPage(HOME));
    byTestId("add-space").addEventListener("click", async () => {
      const id = await askNewSpace(membership);
      if (id) location.hash = addressOfSpace(id);
    });
  }

  add(workspace: Workspace): void {
    const { space, catalog, closed } = workspace;
    const attributes = { role: "tree", "aria-labelledby": `space-${space.id}`, "data-testid": "space-tree" };
    const list = space.isPrivate ? element("ul", attributes) : byTestId<HTMLUListElement>("tree");
    this.#draw();
    this.#sections.get(space.id)?.element.append(list);
    this.#trees.set(workspace, new Tree(list, catalog, () => space.mayWrite, new UnreadThreads(workspace)));
    closed.addEventListener("abort", () => {
      this.#trees.delete(workspace);
      if (space.isPrivate) list.remove();
    });
  }

  /** Marks the shown page. */
  select(lane: string | null): void {
    for (const [{ catalog }, tree] of this.#trees) tree.select(lane !== null && catalog.page(lane) ? lane : null);
  }

  #draw(): void {
    const [home, ...listed] = this.spaces.listed;
    byTestId<HTMLButtonElement>("add-page").disabled = !home?.mayWrite || !this.spaces.get(HOME);
    byTestId("add-space").hidden = !home?.mayWrite || this.membership.info.kind !== "team";
    for (const [id, section] of this.#sections) {
      if (listed.some((space) => space.id === id)) continue;
      section.element.remove();
      this.#sections.delete(id);
    }
    for (const space of listed) (this.#sections.get(space.id) ?? this.#addSection(space)).draw();
  }

  #addSection(space: Space): Section {
    const name = element("span", { dir: "auto" });
    const link = element("a", { href: addressOfSpace(space.id) }, icon("lock"), name);
    const members = element(
      "button",
      { type: "button", class: "icon", "data-testid": "space-settings" },
      icon("people"),
    );
    const add = element("button", { type: "button", class: "icon", "data-testid": "add-space-page" }, icon("plus"));
    const state = element("p", { class: "fine" });
    members.addEventListener("click", () => this.#openSettings(space));
    add.addEventListener("click", () => this.addPage(space.id));
    const head = element(
      "div",
      { class: "pages-head" },
      element("h2", { id: `space-${space.id}` }, link),
      members,
      add,
    );
    const draw = (): void => {
      const failure = this.spaces.failures.has(space.id) ? "This space has not reached this device." : "";
      say(name, space.name);
      say(state, space.hasLeft ? "No access. It has unsent edits of yours." : failure);
      members.ariaLabel = members.title = `${space.hasLeft ? "Discard your edits in" : "Members of"} ${space.name}`;
      add.ariaLabel = `New page in ${space.name}`;
      add.disabled = !space.mayWrite || !this.spaces.get(space.id);
    };
    const section = { element: element("div", { class: "space", "data-testid": "space" }, head, state), draw };
    this.#sections.set(space.id, section);
    byTestId("add-space").before(section.element);
    return section;
  }

  #openSettings(space: Space): void {
    if (space.info?.role) openSpaceSettings(this.membership, space.info);
    else this.spaces.askToDiscard(space);
  }
}
