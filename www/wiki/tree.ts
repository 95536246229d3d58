/** The tree of pages at the side: a navigation tree for mouse, touch, keyboard and screen reader. What is closed is not in the page. */
import { counted } from "../audit/words.js";
import { element } from "../shared/dom.js";
import type { Catalog, Page } from "./catalog.js";
import type { UnreadThreads } from "./comments/unread-threads.js";
import { addressOf } from "./route.js";

/** Wide enough for any depth to be seen as one. */
const DEEPEST = 6;

export class Tree {
  readonly #root: HTMLUListElement;
  readonly #open = new Set<string>();
  #current: string | null = null;
  /** The item that Tab reaches. */
  #focus: string | null = null;
  #isDue = false;
  #drawn = new Map<string, HTMLAnchorElement>();
  /** The depth and the state with which each link was made. A link is used again while those hold. */
  readonly #looks = new WeakMap<HTMLAnchorElement, string>();
  /** Only the member's own navigation scrolls the list. */
  #showsCurrent = false;

  constructor(
    root: HTMLUListElement,
    private readonly catalog: Catalog,
    private readonly mayMove: () => boolean,
    private readonly unread: EventTarget & Pick<UnreadThreads, "count">,
  ) {
    this.#root = root;
    this.#root.addEventListener("click", (event) => this.#click(event));
    this.#root.addEventListener("keydown", (event) => this.#key(event));
    this.#root.addEventListener("focusin", ({ target }) => this.#reach((target as HTMLElement).dataset["lane"] ?? null));
    this.#allowDragging();
    catalog.watch((lanes) => (lanes ? this.#retitle(lanes) : this.draw()));
    unread.addEventListener("change", () => this.draw());
    this.draw();
  }

  /** Shows where the reader is: what is above it opens. */
  select(lane: string | null): void {
    if (lane === null && this.#current === null) return;
    this.#current = this.#focus = lane;
    this.#showsCurrent = true;
    const page = this.catalog.page(lane ?? "");
    if (page) for (const above of this.catalog.ancestors(page)) this.#open.add(above.lane);
    this.draw();
  }

  /** Draws once a frame at most, however many changes come. */
  draw(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    requestAnimationFrame(() => {
      this.#isDue = false;
      this.#draw();
    });
  }

  #draw(): void {
    const focused = this.#root.contains(document.activeElement) ? (document.activeElement as HTMLElement).dataset["lane"] : undefined;
    const restore = this.#keepPlace();
    const earlier = this.#drawn;
    this.#drawn = new Map();
    this.#fill(this.#root, null, 0, earlier);
    this.#retitle([...this.#drawn.keys()]);
    this.#markUnread();
    this.#root.removeAttribute("aria-busy");
    const links = this.#links();
    const reached = links.find(({ dataset }) => dataset["lane"] === this.#focus) ?? links[0];
    this.#setTabStop(reached);
    if (focused !== undefined) links.find(({ dataset }) => dataset["lane"] === focused)?.focus({ preventScroll: true });
    restore();
    if (this.#showsCurrent) this.#drawn.get(this.#current ?? "")?.scrollIntoView({ block: "nearest" });
    this.#showsCurrent = false;
  }

  /** The returned function keeps the visible pages still, although pages were added or removed above them. */
  #keepPlace(): () => void {
    const scroller = this.#root.closest(".pages");
    if (!scroller || scroller.scrollTop === 0) return () => undefined;
    const [view, { scrollTop }] = [scroller.getBoundingClientRect(), scroller];
    const tops = [...this.#drawn].map(([lane, link]) => ({ lane, top: link.getBoundingClientRect().top }));
    const visible = tops.filter(({ top }) => top >= view.top && top < view.bottom);
    return () => {
      scroller.scrollTop = scrollTop;
      const shifts = visible.map(({ lane, top }) => (this.#drawn.get(lane)?.getBoundingClientRect().top ?? Infinity) - top);
      // A visible page may itself have been moved far away.
      const [smallest = 0] = shifts.filter(Number.isFinite).sort((left, right) => Math.abs(left) - Math.abs(right));
      scroller.scrollTop += smallest;
    };
  }

  #retitle(lanes: string[]): void {
    for (const lane of lanes) {
      const [link, title] = [this.#drawn.get(lane), this.catalog.page(lane)?.title];
      if (!link || title === undefined || link.title === title) continue;
      link.title = title;
      link.lastElementChild?.replaceChildren(title);
      link.nextElementSibling?.setAttribute("aria-label", title);
    }
  }

  /** A page also counts the unread threads of the pages that are hidden below it. */
  #markUnread(): void {
    const count = (lane: string): number => this.catalog.children(lane).reduce((sum, child) => sum + (this.#drawn.has(child.lane) ? 0 : count(child.lane)), this.unread.count(lane));
    for (const [lane, link] of this.#drawn) {
      const threads = count(lane);
      if (threads === Number(link.dataset["unread"] ?? 0)) continue;
      if (threads === 0) for (const name of ["data-unread", "aria-description"]) link.removeAttribute(name);
      else {
        link.dataset["unread"] = String(threads);
        link.setAttribute("aria-description", counted(threads, "unread thread"));
      }
    }
  }

  /** Leaves unchanged items in place, so the browser lays out only the others. */
  #fill(list: Element, parent: string | null, depth: number, earlier: Map<string, HTMLAnchorElement>): void {
    const items = this.catalog.children(parent).map((page) => {
      const isOpen = this.catalog.children(page.lane).length > 0 ? this.#open.has(page.lane) : null;
      const [known, look] = [earlier.get(page.lane), `${depth} ${isOpen} ${page.lane === this.#current}`];
      const group = `below-${page.lane.slice(0, 12)}`;
      const link = known && this.#looks.get(known) === look ? known : this.#link(page, depth, isOpen, group);
      this.#looks.set(link, look);
      this.#drawn.set(page.lane, link);
      const item = link.parentElement ?? element("li", { role: "none" }, link, isOpen && element("ul", { role: "group", id: group, "aria-label": page.title }));
      if (link.nextElementSibling) this.#fill(link.nextElementSibling, page.lane, depth + 1, earlier);
      return item;
    });
    const wanted = new Set<Node>(items);
    for (const item of [...list.childNodes]) if (!wanted.has(item)) item.remove();
    let next = list.firstChild;
    for (const item of items) {
      if (item === next) next = item.nextSibling;
      else list.insertBefore(item, next);
    }
  }

  #link(page: Page, depth: number, isOpen: boolean | null, group: string): HTMLAnchorElement {
    const link = element(
      "a",
      {
        role: "treeitem",
        href: addressOf(page),
        tabindex: "-1",
        title: page.title,
        "data-lane": page.lane,
        "aria-expanded": isOpen === null ? undefined : String(isOpen),
        "aria-owns": isOpen ? group : undefined,
        "aria-current": page.lane === this.#current ? "page" : undefined,
      },
      element("i", { "aria-hidden": "true" }),
      element("span", { dir: "auto" }, page.title),
    );
    link.style.setProperty("--depth", String(Math.min(depth, DEEPEST)));
    return link;
  }

  /** Dropping a page on another moves it under that page. Dropping it on the upper edge moves it before that page. */
  #allowDragging(): void {
    let dragged: string | undefined;
    const linkAt = ({ target }: DragEvent) => (target instanceof Element ? target.closest("a") : null);
    const over = (event: DragEvent) => {
      const link = linkAt(event);
      const page = this.catalog.page(link?.dataset["lane"] ?? "");
      if (!link || !page || !dragged || !this.catalog.canPlace(dragged, page.lane)) return;
      event.preventDefault();
      const { top, height } = link.getBoundingClientRect();
      const isBefore = event.clientY < top + height / 3;
      link.dataset["drop"] = isBefore ? "before" : "under";
      if (event.type !== "drop") return;
      link.removeAttribute("data-drop");
      this.catalog.place(dragged, isBefore ? page.parent : page.lane, isBefore ? page.lane : null);
      if (!isBefore) this.#toggle(page.lane, true);
      dragged = undefined;
    };
    this.#root.addEventListener("dragstart", (event) => (dragged = this.mayMove() ? linkAt(event)?.dataset["lane"] : undefined));
    this.#root.addEventListener("dragend", () => (dragged = undefined));
    this.#root.addEventListener("dragleave", (event) => linkAt(event)?.removeAttribute("data-drop"));
    this.#root.addEventListener("dragover", over);
    this.#root.addEventListener("drop", over);
  }

  #links(): HTMLAnchorElement[] {
    return [...this.#root.querySelectorAll<HTMLAnchorElement>("a")];
  }

  #reach(lane: string | null): void {
    if (lane === null) return;
    this.#focus = lane;
    this.#setTabStop(this.#drawn.get(lane));
  }

  #setTabStop(link: HTMLAnchorElement | undefined): void {
    this.#root.querySelector("a[tabindex='0']")?.setAttribute("tabindex", "-1");
    if (link) link.tabIndex = 0;
  }

  /** The mark opens and closes; the rest is a link, which opens what is below it as well. */
  #click(event: MouseEvent): void {
    const link = (event.target as Element).closest("a");
    const lane = link?.dataset["lane"];
    if (!link || lane === undefined || !link.hasAttribute("aria-expanded")) return;
    if ((event.target as Element).closest("i")) {
      event.preventDefault();
      this.#toggle(lane, !this.#open.has(lane));
    } else {
      this.#toggle(lane, lane !== this.#current || !this.#open.has(lane));
    }
  }

  #toggle(lane: string, isOpen: boolean): void {
    if (isOpen) this.#open.add(lane);
    else this.#open.delete(lane);
    this.draw();
  }

  #key(event: KeyboardEvent): void {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const links = this.#links();
    const at = links.indexOf(document.activeElement as HTMLAnchorElement);
    const lane = links[at]?.dataset["lane"];
    if (lane === undefined) return;
    const state = links[at]!.getAttribute("aria-expanded");
    const parent = this.catalog.page(lane)?.parent;
    const to: Record<string, () => HTMLAnchorElement | undefined | void> = {
      ArrowDown: () => links[at + 1],
      ArrowUp: () => links[at - 1],
      Home: () => links[0],
      End: () => links.at(-1),
      ArrowRight: () => (state === "false" ? this.#toggle(lane, true) : state === "true" ? links[at + 1] : undefined),
      ArrowLeft: () => (state === "true" ? this.#toggle(lane, false) : links.find(({ dataset }) => dataset["lane"] === parent)),
    };
    const move = to[event.key];
    if (!move) return;
    event.preventDefault();
    (move() ?? undefined)?.focus();
  }
}
