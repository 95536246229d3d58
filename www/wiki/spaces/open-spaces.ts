/** Opens this member's spaces: first the one that the address names, and the others once its page shows. */
import { hasPrefix, type Page } from "../catalog.js";
import { confirmAction } from "../dialog.js";
import type { Membership } from "../membership.js";
import { messageOf, showError } from "../note.js";
import { restart } from "../restart.js";
import { parseAddress, spaceInAddress } from "../route.js";
import { HOME } from "../service.js";
import type { StartingTexts } from "../start.js";
import { Workspace } from "../workspace.js";
import { discardUnsent } from "./discard-unsent.js";
import { OpenSpace } from "./open-space.js";
import { Space } from "./space.js";

/** How often a visible tab asks the server whether its spaces have changed. */
const REFRESH_MS = 5_000;

export interface Located {
  workspace: Workspace;
  page: Page;
}

/** Emits `change` when the spaces, their trees or the member's rights may have changed. */
export class OpenSpaces extends EventTarget {
  /** The reason for each space that did not open. */
  readonly failures = new Map<string, string>();
  readonly #open = new Map<string, OpenSpace>();
  #isOpening = true;
  #isChangeDue = false;
  #restarting: Promise<void> | undefined;

  constructor(
    private readonly membership: Membership,
    private readonly startingTexts: StartingTexts,
    private readonly onOpen: (space: OpenSpace) => void,
  ) {
    super();
  }

  get all(): OpenSpace[] {
    return [...this.#open.values()];
  }

  /** A space that the member has left stays listed while it has unsent edits. */
  get listed(): Space[] {
    return this.membership.allSpaces.filter((it) => !it.hasLeft || it.remembered.get("hasUnsent"));
  }

  /** Whether every space has had its turn to open. */
  get isListed(): boolean {
    return !this.#isOpening;
  }

  /** Whether this tab knows every page that the member may read. */
  get isSynced(): boolean {
    return this.listed.every(({ id, hasLeft }) => hasLeft || this.get(id)?.workspace.tree.synced);
  }

  get(id: string): OpenSpace | undefined {
    return this.#open.get(id);
  }

  /** Finds a page by the start of its lane, or of a lane that it had before a move. */
  find(prefix: string): Located | null {
    const found = this.all.flatMap(({ workspace }) => {
      const page = workspace.catalog.find(prefix);
      return page ? { workspace, page } : [];
    });
    // During a move, both spaces have the page.
    return found.sort((left, right) => right.page.formerLanes.length - left.page.formerLanes.length)[0] ?? null;
  }

  /** Finds the copy of a moved page, if this member may edit it. */
  findEditable(lane: string): Located | null {
    const copy = this.find(lane);
    return copy?.page.movedTo === null && copy.workspace.space.mayWrite ? copy : null;
  }

  /** Finds the entry that a page has left behind. */
  findDeparted(prefix: string): Located | null {
    const isNamed = (page: Page): boolean =>
      page.isDeleted ? hasPrefix(page, prefix) : page.hasLeft && page.lane.startsWith(prefix);
    const found = this.all.flatMap(({ workspace }) =>
      workspace.catalog.entries.filter(isNamed).map((page) => ({ workspace, page })),
    );
    // The page may have been deleted after its move.
    const isShown = ({ workspace, page }: Located): boolean => workspace.hasUnsent(page.lane);
    return found.find(isShown) ?? found.find(({ page }) => page.isDeleted) ?? found[0] ?? null;
  }

  openFirst(): OpenSpace {
    this.membership.addEventListener("change", () => this.#followMembership());
    addEventListener("storage", () => this.membership.lostSpaces.draw());
    addEventListener("storage", this.#closeEmptied);
    this.membership.lostSpaces.onDiscard = (id) => this.askToDiscard(new Space(this.membership, id));
    this.membership.lostSpaces.draw();
    return this.#add(this.listed.find(isInAddress) ?? new Space(this.membership));
  }

  /** Opens the other spaces, and follows the server's list from then on. */
  async openRest(): Promise<void> {
    const refresh = async (): Promise<void> => {
      if (document.hidden || !navigator.onLine || !(await this.membership.refresh())) return;
      this.failures.clear();
      await this.#openMissing();
    };
    if (this.membership.info.kind === "team") {
      setInterval(() => refresh().catch(showError), REFRESH_MS);
      for (const name of ["online", "visibilitychange"]) addEventListener(name, () => refresh().catch(showError));
    }
    this.#isOpening = false;
    await this.#openMissing();
  }

  /** The way out of a space that the member has lost while it had unsent edits. */
  askToDiscard(space: Space): void {
    const consequence = "No other device has them. Export the pages first if you need them.";
    confirmAction(`Discard your last edits in ${space.name}?`, consequence, "Discard", () => this.#discard(space));
  }

  async #discard(space: Space): Promise<void> {
    await this.#close(space);
    await discardUnsent(space);
    space.remembered.delete("hasUnsent");
    this.#followMembership();
    this.membership.lostSpaces.dismiss(space.id);
  }

  async #openMissing(): Promise<void> {
    if (this.#isOpening) return;
    this.#isOpening = true;
    for (let space = this.#next(); space; space = this.#next()) await this.#add(space).loader.whenFirstShown;
    this.#isOpening = false;
    this.#changed();
  }

  #next(): Space | undefined {
    const missing = this.listed.filter(({ id }) => !this.#open.has(id) && !this.failures.has(id));
    return missing.find(isInAddress) ?? missing.find((it) => it.remembered.get("hasUnsent")) ?? missing[0];
  }

  #add(space: Space): OpenSpace {
    const workspace = new Workspace(this.membership, space, space.id === HOME ? this.startingTexts : new Map());
    const open = new OpenSpace(workspace);
    open.wasRefused = space.hasLeft;
    this.#open.set(space.id, open);
    workspace.catalog.watch(this.#changed);
    workspace.tree.on("sync", this.#changed);
    workspace.library.addEventListener("status", () => space.hasLeft && this.#closeEmptied());
    const failed = (error: unknown): Promise<void> | undefined => {
      if (workspace.closed.aborted) return;
      this.failures.set(space.id, messageOf(error));
      return this.#close(space);
    };
    const restartLater = (): Promise<void> => workspace.whenOutdated().then(() => this.#restart());
    open.whenConnected.then(restartLater, failed).catch(showError);
    this.onOpen(open);
    this.#changed();
    return open;
  }

  #followMembership(): void {
    const { allSpaces, lostSpaces } = this.membership;
    for (const space of allSpaces) {
      const open = this.get(space.id);
      if (open?.wasRefused && !space.hasLeft) this.#restart().catch(showError);
      if (open) open.wasRefused = space.hasLeft;
      if (!space.hasLeft) lostSpaces.delete(space.id);
      if (!space.hasLeft) continue;
      const hasUnsent = space.remembered.get("hasUnsent") === true;
      const deleter = this.membership.deleterOf(space.id);
      lostSpaces.add(space.id, { name: space.name, isDeleted: deleter !== null, deleter, hasUnsent });
      if (hasUnsent) continue;
      this.membership.forgetSpace(space.id);
      this.#close(space)
        .then(() => space.forget())
        .catch(showError);
    }
    lostSpaces.draw();
    this.#changed();
    this.#openMissing().catch(showError);
  }

  async #close({ id }: Space): Promise<void> {
    const open = this.get(id);
    this.#open.delete(id);
    this.#changed();
    await open?.workspace.close();
  }

  #restart(): Promise<void> {
    this.#restarting ??= restart(() => this.all.flatMap(({ workspace }) => workspace.library.providers)).finally(() => {
      this.#restarting = undefined;
    });
    return this.#restarting;
  }

  /** A lost space stays only for its unsent edits, which any tab can discard. */
  readonly #closeEmptied = (): void => {
    const isEmptied = (space: Space): boolean => space.hasLeft && !space.remembered.get("hasUnsent");
    if (this.membership.allSpaces.some(isEmptied)) this.#followMembership();
  };

  readonly #changed = (): void => {
    if (this.#isChangeDue) return;
    this.#isChangeDue = true;
    queueMicrotask(() => {
      this.#isChangeDue = false;
      this.dispatchEvent(new Event("change"));
    });
  };
}

function isInAddress({ id, remembered }: Space): boolean {
  const page = parseAddress(location.hash);
  return page
    ? Boolean(remembered.get("addresses")?.includes(`#/${page.prefix}`))
    : spaceInAddress(location.hash) === id;
}
