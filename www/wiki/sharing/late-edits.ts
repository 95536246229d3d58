/**
 * Handles this member's edits that were still unsent when their page moved. They follow the page if the member may edit
 * it there. Otherwise they stay on this device, with a note.
 */
import * as Y from "yjs";
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { action, confirmAction } from "../dialog.js";
import { FileIndex } from "../files/file-index.js";
import { showNote } from "../note.js";
import { addressOf } from "../route.js";
import type { OpenSpaces } from "../spaces/open-spaces.js";
import type { Workspace } from "../workspace.js";
import { ErasureRequests } from "./erasure-requests.js";
import { carryTitle, draftKey, isStillMoving, keepTitle, lateTitle } from "./late-titles.js";
import { leftBehindNotes } from "./left-behind.js";
import { filesOfPage } from "./page-files.js";
import { ReopenedPages } from "./reopened-pages.js";
import { SentTitles } from "./sent-titles.js";

const ROUND_MS = 500;
const RETRY_MS = 10_000;

const fateOf = ({ isDeleted }: Page): string => (isDeleted ? "was deleted" : "moved");

export class LateEdits {
  readonly #files: FileIndex;
  readonly #reopened: ReopenedPages;
  readonly #sentTitles: SentTitles;
  readonly #erasures: ErasureRequests;

  constructor(
    private readonly spaces: OpenSpaces,
    private readonly workspace: Workspace,
  ) {
    const { catalog, tree } = workspace;
    this.#files = new FileIndex(tree.doc);
    this.#reopened = new ReopenedPages(workspace);
    this.#sentTitles = new SentTitles(workspace);
    this.#erasures = new ErasureRequests(workspace);
    catalog.onRename = (lane, before) => this.#note("renamed", lane, true, before);
    // The list of spaces reports a tree that does not load.
    void Promise.allSettled([tree.whenLoaded.then(() => this.#reviewTitles())]);
    void this.#run();
  }

  /** Runs before the news of a move can erase a title. */
  #reviewTitles(): void {
    const { catalog, space, tree } = this.workspace;
    for (const lane of space.remembered.get("renamed") ?? []) {
      const isSent = tree.pendingDurable === 0 && catalog.page(lane)?.hasLeft === false;
      if (isSent) this.#noteTitleSent(lane);
      else if (!catalog.isErased(lane)) this.#note("renamed", lane, true);
    }
  }

  async #run(): Promise<void> {
    const { space, closed } = this.workspace;
    while (!closed.aborted) {
      const [round] = await Promise.allSettled([this.#round()]);
      if (round.status === "rejected") console.warn("Edits have not followed their moved page yet.", round.reason);
      await new Promise((resolve) => setTimeout(resolve, round.status === "rejected" ? RETRY_MS : ROUND_MS));
    }
    showNote(`moved ${space.id}`);
  }

  async #round(): Promise<void> {
    for (const lane of await this.#reopened.find()) this.#note("late", lane, true);
    const { lateEdits, library, membership, space } = this.workspace;
    for (const { lane } of lateEdits) this.#note("late", lane, true);
    await this.#sentTitles.review((lane, draft) => {
      this.#note("renamed", lane, true);
      membership.drafts.set(draftKey(lane), draft);
    });
    const stranded = await this.#findStranded(lateEdits);
    const hasChanged = stranded.length !== this.workspace.strandedEdits.length;
    this.workspace.strandedEdits = stranded;
    if (hasChanged) library.dispatchEvent(new Event("status"));
    const notes = stranded.map((page) => this.#editsNote(page));
    notes.push(...leftBehindNotes(this.spaces, this.workspace));
    showNote(`moved ${space.id}`, ...notes, ...this.#carryTitles(), ...this.#draftNotes());
    for (const page of lateEdits) await this.#carryEdits(page);
    await this.#erasures.send();
  }

  /** Returns the pages whose edits are only on this device, and cannot follow. */
  async #findStranded(lateEdits: Page[]): Promise<Page[]> {
    const stranded: Page[] = [];
    for (const page of lateEdits) {
      if (!this.spaces.isListed || this.spaces.findEditable(page.lane)) continue;
      await this.workspace.page(page.lane).whenLoaded;
      const progress = this.#reopened.progressOf(page.lane);
      if (progress === "copied") this.#note("late", page.lane, false);
      if (progress === null) stranded.push(page);
    }
    return stranded;
  }

  /** The copy has the original's Yjs history, so it takes exactly the edits that it lacks. */
  async #carryEdits({ lane }: Page): Promise<void> {
    const copy = this.spaces.findEditable(lane);
    const target = copy?.workspace.page(copy.page.lane);
    // The member may still be typing in the old copy.
    if (!target?.synced || this.workspace.library.isHeld(lane, "shown")) return;
    const original = this.workspace.page(lane);
    await original.whenLoaded;
    Y.applyUpdate(target.doc, Y.encodeStateAsUpdate(original.doc), this);
    // The server copies these files once they are uploaded.
    for (const { id } of filesOfPage(original.doc))
      if (!copy?.workspace.files.has(id)) this.#files.noteDeparture({ id, lane });
    await Promise.all([target.whenStored(), this.workspace.tree.whenStored()]);
    await this.#discard(lane);
  }

  /** Returns the notes for stranded titles. */
  #carryTitles(): HTMLElement[] {
    const { tree, space } = this.workspace;
    if (!tree.synced || !this.spaces.isListed) return [];
    return (space.remembered.get("renamed") ?? []).flatMap((lane) => {
      if (isStillMoving(this.spaces, this.workspace, lane) || carryTitle(this.spaces, this.workspace, lane)) return [];
      const title = lateTitle(this.workspace, lane);
      if (title !== null) return this.#titleNote(lane, title);
      if (tree.pendingDurable === 0) this.#noteTitleSent(lane);
      return [];
    });
  }

  #noteTitleSent(lane: string): void {
    const draft = this.workspace.membership.drafts.get(draftKey(lane));
    try {
      if (draft) this.#sentTitles.add(lane, draft);
    } catch (error) {
      console.warn("A sent title was not stored.", error);
    }
    this.#note("renamed", lane, false);
  }

  async #discard(lane: string): Promise<void> {
    await this.workspace.page(lane).discardEdits();
    this.#reopened.settle(lane);
    this.#note("late", lane, false);
  }

  #note(list: "renamed" | "late", lane: string, isListed: boolean, formerTitle?: string): void {
    const { remembered } = this.workspace.space;
    const lanes = remembered.get(list) ?? [];
    try {
      if (list === "renamed") keepTitle(this.workspace, lane, isListed, formerTitle);
      if (lanes.includes(lane) === isListed) return;
      remembered.set(list, isListed ? [...lanes, lane] : lanes.filter((it) => it !== lane));
    } catch (error) {
      console.warn("The list of pages with unsent changes was not stored.", error);
    }
    // The old copy of a page shows only while it has such edits.
    if (list === "late") this.spaces.dispatchEvent(new Event("change"));
  }

  /** Quotes the half-written comments that cannot follow their page. */
  #draftNotes(): HTMLElement[] {
    const { catalog, membership } = this.workspace;
    const { drafts } = membership;
    if (!this.spaces.isListed) return [];
    return drafts.keys().flatMap((key) => {
      const [lane = ""] = key.split(" ");
      const page = catalog.page(lane);
      if (!page?.hasLeft || this.spaces.findEditable(lane)) return [];
      const discard = action("Discard my comment", { class: "plain" }, async () => drafts.set(key, null));
      return element(
        "span",
        { class: "displaced" },
        `${page.title} ${fateOf(page)} before you sent this comment. `,
        element("q", { tabindex: "0", dir: "auto" }, drafts.get(key)?.text ?? ""),
        element("span", { class: "buttons" }, discard),
      );
    });
  }

  #titleNote(lane: string, title: string): HTMLElement {
    const dismiss = action("Dismiss", { class: "plain" }, async () => this.#note("renamed", lane, false));
    const page = this.workspace.catalog.page(lane);
    const text = `A page ${page ? fateOf(page) : "moved"} before your new title for it was sent: “${title}”.`;
    return element("span", {}, text, element("span", { class: "buttons" }, dismiss));
  }

  #editsNote(page: Page): HTMLElement {
    const discard = action("Discard my edits", { class: "plain", "data-testid": "discard-late-edits" }, async () =>
      confirmAction(`Discard your last edits to ${page.title}?`, "No other device has them.", "Discard", () =>
        this.#discard(page.lane),
      ),
    );
    return element(
      "span",
      { "data-testid": "late-edits" },
      element("a", { href: addressOf(page) }, page.title),
      ` ${fateOf(page)} before your last edits to it were sent. They are only on this device. Open the page to copy or export them.`,
      element("span", { class: "buttons" }, discard),
    );
  }
}
