/** The tree of pages: titles and places, in a document on a lane of its own. A page is named by its lane. */
import * as Y from "yjs";
import { Title } from "./title.js";

export interface Page {
  lane: string;
  /** The document name that the lane derives from. Null for one of the demo's ready-made lanes. */
  room: string | null;
  title: string;
  /** The lane of the page that it is under; null at the top. */
  parent: string | null;
  /** Its place among its siblings, ascending. */
  order: number;
  /** Whether the page, or a page above it, was archived. */
  isArchived: boolean;
  /** Whether the page itself was archived. */
  isArchiveRoot: boolean;
  /** Whether a sample page differs from its starting text. */
  isEdited: boolean;
  /** Whether anybody has written in it. Null for a page that an earlier release created. */
  isWritten: boolean | null;
  /** Where it is now, when it was given a stream of its own. */
  movedTo: string | null;
  /** Whether it has moved to another space of this wiki. Its entry then shows nowhere. */
  hasLeft: boolean;
  /** Whether an owner has deleted it for good. It then counts as having left, for no other place. */
  isDeleted: boolean;
  /** Its lanes before each move, so that older links keep working. */
  formerLanes: string[];
}

export const hasPrefix = ({ lane, formerLanes }: Page, prefix: string): boolean => lane.startsWith(prefix) || formerLanes.some((former) => former.startsWith(prefix));

export type NewPage = Pick<Page, "lane" | "room" | "title" | "parent"> & Partial<Pick<Page, "isArchived" | "movedTo" | "isWritten" | "order" | "formerLanes">>;

/** What a move has copied of a page. */
export interface Copied {
  /** The lane of the old space's tree, which a restore changes. */
  tree: string;
  state: [client: number, clock: number][];
  /** The id of the move. Releases through 0.7.0 did not store it. */
  move?: string;
  /** The copy's space and entry, which only the server can decrypt. */
  forwarding?: string;
  /** Whether that tree's stream has nothing of the page any more. */
  isErased?: boolean;
}

export const UNTITLED = "Untitled";

const COPIED = "moved-pages";
/** Starts the field of each member who has written in a page offline. */
const OFFLINE = "writtenOfflineBy";
/** The `movedTo` of a deleted page. */
const DELETED = "#deleted";
const ERASED_TITLE = "A page";
/** The fields that an erased page keeps, so that links and late edits find its copy. */
const KEPT = ["parent", "order", "archived", "room", "movedTo", "formerLanes"];

/** The fields that decide where a page is in the tree. */
const SHAPE = ["parent", "order", "archived", "room", "movedTo"];

type Fields = Y.Map<string | number | boolean | null>;

export class Catalog {
  readonly #pages: Y.Map<Fields>;
  readonly #watchers: ((lanes: string[] | null) => void)[] = [];
  /** Built anew after a page was added, moved or archived. */
  #children: Map<string | null, Page[]> | null = null;
  #byLane = new Map<string, Page>();
  #departed = new Map<string, Page>();
  /** The present lane of each page that has moved away and back, by each of its former lanes. */
  #returned = new Map<string, string>();
  /** The last title of each page. A member may still be typing in it when the page is erased. */
  readonly #lastTitles = new Map<string, string>();
  /** Those titles after the erasure. They are only in this tab's memory. */
  readonly #erasedTitles = new Y.Doc().getMap<Fields>();
  /** Called when this tab changes a title. */
  onRename?: (lane: string, before: string) => void;

  /** `member` names the person who adds and places pages through this catalog. */
  constructor(
    readonly doc: Y.Doc,
    private readonly member: string | null = null,
  ) {
    this.#pages = doc.getMap("pages");
    this.#pages.observeDeep((events) => {
      const isReshaped = events.some((event) => event.path.length === 0 || (event instanceof Y.YMapEvent && SHAPE.some((key) => event.keysChanged.has(key))));
      const lanes = [...new Set(events.flatMap((event) => (event.path.length === 0 ? [...event.keys.keys()] : String(event.path[0]))))];
      if (isReshaped) this.#children = null;
      for (const lane of lanes) {
        if (isReshaped) this.#byLane.delete(lane);
        else Object.assign(this.#byLane.get(lane) ?? this.#departed.get(lane) ?? {}, this.#details(lane));
      }
      for (const changed of this.#watchers) changed(isReshaped ? null : lanes);
    });
  }

  /** Calls back after every change of the tree, by whomever. `lanes` are the changed pages, or null if the tree's shape has changed. */
  watch(changed: (lanes: string[] | null) => void): void {
    this.#watchers.push(changed);
  }

  get size(): number {
    // A Yjs map counts its entries on each call.
    this.#build();
    return this.#byLane.size;
  }

  /** Archived pages included. */
  get all(): Page[] {
    this.#build();
    return [...this.#byLane.values()];
  }

  /** The pages that have left for another space. */
  get departed(): Page[] {
    this.#build();
    return [...this.#departed.values()].filter(({ isDeleted }) => !isDeleted);
  }

  /** The pages that this member put below a page which has left without them. */
  get leftBehind(): Page[] {
    return this.children(null).filter(({ lane }) => this.departedParent(lane) && this.#pages.get(lane)?.get("placedBy") === this.member);
  }

  /** A page whose parent has left shows at the top. */
  departedParent(lane: string): Page | null {
    const parent = this.page(String(this.#pages.get(lane)?.get("parent")));
    return parent?.hasLeft && !this.#returned.has(parent.lane) ? parent : null;
  }

  get entries(): Page[] {
    return [...this.all, ...this.#departed.values()];
  }

  /** Also finds a page that has left. */
  page(lane: string): Page | null {
    this.#build();
    return this.#byLane.get(lane) ?? this.#departed.get(lane) ?? null;
  }

  /** A page and all pages below it, archived ones included. */
  branch(lane: string): Page[] {
    const children = this.#build();
    const page = this.#byLane.get(lane);
    return page ? [page, ...(children.get(lane) ?? []).flatMap((child) => this.branch(child.lane))] : [];
  }

  /** The first page at the top. */
  get first(): Page | null {
    return this.children(null)[0] ?? null;
  }

  /** Pages that are not archived, in their order. */
  children(parent: string | null): Page[] {
    return (this.#build().get(parent) ?? []).filter(({ isArchived }) => !isArchived);
  }

  /** Every page that is not in the tree, each followed by the pages below it. */
  get archived(): Page[] {
    return this.outline({ withArchived: true }).filter(({ isArchived }) => isArchived);
  }

  /** From the top down to the page's parent. */
  ancestors(page: Page): Page[] {
    const parent = page.parent === null ? null : this.page(page.parent);
    return parent ? [...this.ancestors(parent), parent] : [];
  }

  /** The titles from the top down to the page. */
  path(page: Page): string {
    return [...this.ancestors(page), page].map(({ title }) => title).join(" / ");
  }

  /** Every page in the tree, each followed by the pages below it. */
  outline({ withArchived = false } = {}): Page[] {
    const below = (parent: string | null): Page[] => (this.#build().get(parent) ?? []).flatMap((page) => [page, ...below(page.lane)]);
    return below(null).filter(({ isArchived }) => withArchived || !isArchived);
  }

  /** The page whose lane, or former lane, starts with these digits. */
  find(prefix: string): Page | null {
    return this.all.find((page) => hasPrefix(page, prefix)) ?? null;
  }

  /** False when `parent` is the page itself or lies below it. */
  canPlace(lane: string, parent: string | null): boolean {
    const target = parent === null ? null : this.page(parent);
    return !target || ![target, ...this.ancestors(target)].some((above) => above.lane === lane);
  }

  /** Moves a page under `parent`, before the sibling `before` or else to the end. */
  place(lane: string, parent: string | null, before: string | null): void {
    if (!this.canPlace(lane, parent)) throw new Error("A page cannot be moved under itself. Choose another place.");
    const lanes = this.children(parent).map((page) => page.lane).filter((other) => other !== lane);
    lanes.splice(before !== null && lanes.includes(before) ? lanes.indexOf(before) : lanes.length, 0, lane);
    this.doc.transact(() => {
      this.#pages.get(lane)?.set("parent", parent);
      if (parent !== null) this.#pages.get(lane)?.set("placedBy", this.member);
      // Pages created at the same time can share an order, so all siblings are renumbered.
      for (const [order, sibling] of lanes.entries()) if (this.page(sibling)?.order !== order) this.#pages.get(sibling)?.set("order", order);
    });
  }

  add(lane: string, title: string, parent: string | null, room: string | null = null): void {
    this.doc.transact(() => {
      this.addAll([{ lane, title, parent, room }]);
      if (parent !== null) this.#pages.get(lane)?.set("placedBy", this.member);
    });
  }

  /** Adds each page after its siblings. The watchers run once. */
  addAll(pages: readonly NewPage[]): void {
    const children = this.#build();
    const orders = new Map<string | null, number>();
    this.doc.transact(() => {
      for (const { lane, title, parent, room, isArchived, movedTo, isWritten = false, order: given, formerLanes } of pages) {
        const order = given ?? (orders.get(parent) ?? children.get(parent)?.at(-1)?.order ?? 0) + 1;
        orders.set(parent, order);
        this.#pages.set(lane, fields({ title, parent, order, room, written: isWritten, ...(isArchived && { archived: true }), ...(movedTo && { movedTo }), ...(formerLanes && { formerLanes: formerLanes.join(" ") }) }));
      }
    });
  }

  /** The title as it was typed. Null for an unknown page, and for one that was erased before this tab saw it. */
  titleOf(lane: string): Title | null {
    const page = this.isErased(lane) ? this.#erasedTitle(lane) : this.#pages.get(lane);
    return page ? new Title(page as Y.Map<unknown>) : null;
  }

  #erasedTitle(lane: string): Fields | undefined {
    const title = this.#lastTitles.get(lane);
    if (title !== undefined && !this.#erasedTitles.has(lane)) this.#erasedTitles.set(lane, fields({ title }));
    return this.#erasedTitles.get(lane);
  }

  /** `Title.change` explains the arguments. */
  rename(lane: string, title: string, caret?: number, shown?: Title): void {
    const before = this.titleOf(lane)?.text ?? "";
    this.doc.transact(() => this.titleOf(lane)?.change(title, caret, shown));
    this.onRename?.(lane, before);
  }

  /**
   * An archived page keeps its lane and its text, and takes the pages below it into the archive.
   * A page that is restored from below an archived page moves up to the nearest page in the tree.
   */
  archive(lane: string, isArchived: boolean): void {
    const page = this.page(lane);
    if (!page) return;
    const parent = this.ancestors(page).filter((above) => !above.isArchived).at(-1)?.lane ?? null;
    this.doc.transact(() => {
      if (!isArchived && parent !== page.parent) this.place(lane, parent, null);
      this.#pages.get(lane)?.set("archived", isArchived);
      if (!isArchived) return;
      this.#pages.get(lane)?.set("archivedBy", this.member);
      this.acceptArchival(lane);
    });
  }

  /** The topmost pages that this member placed, or wrote in offline, and that went into the archive unseen. */
  get archivedUnseen(): Page[] {
    const isUnseen = (page: Page): boolean => {
      const entry = this.#pages.get(page.lane);
      if (!page.isArchived || (entry?.get("placedBy") !== this.member && !entry?.has(`${OFFLINE} ${this.member}`))) return false;
      // An earlier release does not record which pages it has seen.
      const roots = [...this.ancestors(page), page].filter(({ isArchiveRoot }) => isArchiveRoot);
      return roots.every(({ lane }) => this.#pages.get(lane)?.has("archivedBy"));
    };
    return this.all.filter((page) => isUnseen(page) && !this.ancestors(page).some(isUnseen));
  }

  /** Records that a branch belongs in the archive as this device has it. */
  acceptArchival(lane: string): void {
    this.doc.transact(() => {
      for (const page of this.branch(lane)) {
        const entry = this.#pages.get(page.lane) as Fields;
        for (const key of [...entry.keys()]) if (key === "placedBy" || key.startsWith(`${OFFLINE} `)) entry.delete(key);
      }
    });
  }

  markWrittenOffline(lane: string): void {
    this.#pages.get(lane)?.set(`${OFFLINE} ${this.member}`, true);
  }

  markEdited(lane: string): void {
    this.#pages.get(lane)?.set("edited", true);
  }

  markWritten(lane: string): void {
    if (this.#pages.get(lane)?.get("written") === false) this.#pages.get(lane)?.set("written", true);
  }

  /** Lists the copy of a moving page. */
  arrive(copy: NewPage): void {
    this.doc.transact(() => {
      this.addAll([copy]);
      this.#pages.get(copy.lane)?.set("arriving", true);
      this.#pages.get(copy.lane)?.set("copiedTitle", copy.title);
    });
  }

  /** The copy takes the original's `title` if that has changed during the move. */
  finishArrival(lane: string, title: string): void {
    this.doc.transact(() => {
      const page = this.#pages.get(lane);
      page?.delete("arriving");
      if (page?.get("copiedTitle") === title) return;
      page?.set("copiedTitle", title);
      this.titleOf(lane)?.change(title);
    });
  }

  /** Whether the page is the original or the copy in an unfinished move. */
  isMoving(lane: string): boolean {
    return ["departing", "arriving"].some((key) => this.#pages.get(lane)?.has(key));
  }

  /** Sends members to a page's copy. The page counts as `departing` in `move` until its lane is closed. */
  depart(lane: string, address: string, move: string): void {
    this.doc.transact(() => {
      const page = this.#pages.get(lane);
      page?.set("movedTo", address);
      page?.set("departing", move);
    });
  }

  departing(move: string): Page[] {
    return this.entries.filter(({ lane }) => this.#pages.get(lane)?.get("departing") === move);
  }

  finishDeparture(lane: string, copiedTitle: string, copied: Copied): void {
    this.doc.transact(() => {
      this.#pages.get(lane)?.delete("departing");
      this.#pages.get(lane)?.set("movedTitle", copiedTitle);
      this.noteCopied(lane, copied);
    });
  }

  noteCopied(lane: string, copied: Copied): void {
    this.doc.getMap<Copied>(COPIED).set(lane, copied);
  }

  /** Replaces a page's entry by one without its title. Yjs then also drops the renames that arrive later. */
  erase(lane: string): void {
    const page = this.#pages.get(lane);
    if (!page || page.has("erased")) return;
    const kept = [...page].filter(([key]) => KEPT.includes(key));
    this.#pages.set(lane, fields({ ...Object.fromEntries(kept), erased: true }));
  }

  /** `by` is the id of the person who deleted the page. */
  delete(lane: string, by?: string): void {
    this.doc.transact(() => {
      this.erase(lane);
      this.#pages.get(lane)?.set("movedTo", DELETED);
      if (by) this.#pages.get(lane)?.set("deletedBy", by);
    });
  }

  /** Undefined for a page that a release through 0.8.0 has deleted. */
  deletedBy(lane: string): string | undefined {
    return this.#pages.get(lane)?.get("deletedBy") as string | undefined;
  }

  isErased(lane: string): boolean {
    return this.#pages.get(lane)?.has("erased") ?? false;
  }

  finishErasure(lane: string): void {
    const copied = this.copied(lane);
    if (copied) this.noteCopied(lane, { ...copied, isErased: true });
  }

  copied(lane: string): Copied | undefined {
    return this.doc.getMap<Copied>(COPIED).get(lane);
  }

  /** The title of a moved page, if it was changed here after the copy. */
  lateTitle(lane: string): string | null {
    const title = this.titleOf(lane)?.text ?? "";
    return (this.#pages.get(lane)?.get("movedTitle") ?? title) === title ? null : title;
  }

  #details(lane: string): Pick<Page, "title" | "isEdited" | "isWritten" | "movedTo"> {
    const page = this.#pages.get(lane);
    const title = this.titleOf(lane)?.text;
    if (title !== undefined) this.#lastTitles.set(lane, title);
    return {
      title: title?.trim() || (this.isErased(lane) ? ERASED_TITLE : UNTITLED),
      isEdited: page?.get("edited") === true,
      isWritten: (page?.get("written") as boolean | undefined) ?? null,
      movedTo: (page?.get("movedTo") as string | undefined) ?? null,
    };
  }

  #build(): Map<string | null, Page[]> {
    if (this.#children) return this.#children;
    const children = new Map<string | null, Page[]>();
    const unchanged = this.#byLane;
    this.#byLane = new Map();
    this.#departed = new Map();
    for (const [lane, page] of this.#pages) {
      const { title, isEdited, isWritten, movedTo } = unchanged.get(lane) ?? this.#details(lane);
      const made: Page = {
        lane,
        room: (page.get("room") as string | undefined) ?? null,
        parent: (page.get("parent") as string | null) ?? null,
        order: Number(page.get("order") ?? 0),
        isArchived: page.get("archived") === true,
        isArchiveRoot: page.get("archived") === true,
        title,
        isEdited,
        isWritten,
        movedTo,
        hasLeft: String(movedTo).startsWith("#"),
        isDeleted: movedTo === DELETED,
        formerLanes: page.has("formerLanes") ? String(page.get("formerLanes")).split(" ") : [],
      };
      (made.hasLeft ? this.#departed : this.#byLane).set(lane, made);
    }
    this.#followReturnedParents();
    for (const made of this.#byLane.values()) {
      if (this.#isCutOff(made)) made.parent = null;
      const siblings = children.get(made.parent);
      if (siblings) siblings.push(made);
      else children.set(made.parent, [made]);
    }
    for (const siblings of children.values()) siblings.sort((left, right) => left.order - right.order || (left.lane < right.lane ? -1 : 1));
    const archived = [...this.#byLane.values()].filter(({ isArchived }) => isArchived);
    for (const { lane } of archived) {
      for (const below of children.get(lane) ?? []) if (!below.isArchived) archived.push(Object.assign(below, { isArchived: true }));
    }
    return (this.#children = children);
  }

  /** A member who is offline names a parent by the lane that it had before its moves. */
  #followReturnedParents(): void {
    this.#returned = new Map();
    for (const { lane, formerLanes } of this.#byLane.values()) {
      for (const former of formerLanes) if (this.#departed.has(former)) this.#returned.set(former, lane);
    }
    for (const page of this.#byLane.values()) {
      if (page.parent !== null) page.parent = this.#returned.get(page.parent) ?? page.parent;
    }
  }

  /** Whether a page must be shown at the top: its parent is unknown, or it has the lowest lane in a loop made by concurrent moves. */
  #isCutOff({ lane, parent }: Page): boolean {
    if (parent !== null && !this.#byLane.has(parent)) return true;
    const seen = new Set<string>();
    let next = parent;
    for (; next !== null && next > lane && !seen.has(next); next = this.#byLane.get(next)?.parent ?? null) seen.add(next);
    return next === lane;
  }
}

export function fields(values: Record<string, string | number | boolean | null>): Fields {
  return new Y.Map(Object.entries(values));
}
