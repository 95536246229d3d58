/** The open page: its title, text, comments and other readers. Each space has a view, and at most one is open. */
import type { Editor } from "@tiptap/core";
import { byTestId, type Child, element } from "../shared/dom.js";
import type { Assurance } from "./assurance.js";
import { Authors } from "./authors.js";
import type { Presence } from "./carets.js";
import { type Page, UNTITLED } from "./catalog.js";
import { Comments } from "./comments/comments.js";
import { markHit } from "./content/search-hit.js";
import { action } from "./dialog.js";
import { openEditor } from "./editor.js";
import { recordVersions } from "./history/recorder.js";
import { History } from "./history/versions.js";
import { showNote } from "./note.js";
import { face, tintOf } from "./people.js";
import { addressOf, addressOfSpace } from "./route.js";
import type { Found } from "./search.js";
import { TitleField } from "./title-field.js";
import { drawPressed } from "./tools.js";
import { VerifiedNames } from "./verified-names.js";
import type { Workspace } from "./workspace.js";

/** A page that loads within this time needs no note. */
const LOADING_MS = 400;

/** Shows a message in place of a page. */
export function showBlank(heading: string, ...paragraphs: Child[]): void {
  const message = [element("h1", {}, heading), ...paragraphs.filter(Boolean).map((text) => element("p", {}, text))];
  const blank = byTestId("blank");
  if (blank.textContent !== message.map((part) => part.textContent).join("")) blank.replaceChildren(...message);
  blank.hidden = false;
  byTestId("article").hidden = true;
}

export class PageView {
  #open: { lane: string; editor: Editor; comments: Comments; authors: Authors; release(): void } | null = null;
  readonly #title = byTestId<HTMLTextAreaElement>("title");
  readonly #titleField: TitleField;
  /** Whether the member chose to write in a page that has not arrived. */
  #writesAnyway = false;
  #isMissing = false;
  #loading: ReturnType<typeof setTimeout> | undefined;

  constructor(
    readonly workspace: Workspace,
    private readonly assurance: Assurance,
  ) {
    this.#titleField = new TitleField(this.#title, workspace.catalog);
    this.#title.addEventListener("keydown", (event) => {
      if (event.key !== "Enter" || event.isComposing) return;
      event.preventDefault();
      // Synchronously, so that the next key goes into the text.
      this.editor?.commands.setTextSelection(0);
      this.editor?.view.focus();
    });
    workspace.catalog.watch(() => this.#draw());
    const drawArrival = (): void => {
      if (this.#open && this.#lacksText() !== this.#isMissing) this.#draw();
      else if (this.#isMissing) this.#drawWaiting();
    };
    for (const name of ["page", "status"]) workspace.library.addEventListener(name, drawArrival);
    for (const name of ["online", "offline"]) addEventListener(name, drawArrival);
    workspace.tree.awareness.on("change", () => this.#drawReaders());
    workspace.membership.addEventListener("change", () => {
      this.#announce();
      this.#draw();
      this.#open?.comments.refresh();
    });
  }

  get editor(): Editor | null {
    return this.#open?.editor ?? null;
  }

  /** Whether the open page's text has not reached this device. */
  get isMissing(): boolean {
    return this.#isMissing;
  }

  /** Whether the caret is in the title, the text or the new comment. A page that moves meanwhile stays editable. */
  get isWriting(): boolean {
    const { editor } = this;
    if (!editor?.isEditable) return false;
    return editor.view.hasFocus() || this.focusedField !== undefined;
  }

  get focusedField(): HTMLTextAreaElement | undefined {
    return [this.#title, byTestId<HTMLTextAreaElement>("comment-text")].find((it) => it === document.activeElement);
  }

  /** Whether an input method has an unfinished word in the title or the text. */
  get isComposing(): boolean {
    return this.#titleField.isComposing || Boolean(this.editor?.view.composing);
  }

  /** Makes a page that has moved read-only. */
  endWriting(): void {
    this.editor?.setEditable(false, false);
    this.#draw();
  }

  get authors(): Authors | null {
    return this.#open?.authors ?? null;
  }

  get page(): Page | null {
    return this.#open && this.workspace.catalog.page(this.#open.lane);
  }

  open(lane: string): void {
    this.close();
    const { membership, tree, files, catalog, space } = this.workspace;
    const provider = this.workspace.page(lane);
    const [doc, where, article] = [provider.doc, byTestId("text"), byTestId("article")];
    byTestId("blank").hidden = true;
    article.hidden = false;
    where.replaceChildren();
    const editor = openEditor({
      where,
      doc,
      files,
      lane,
      awareness: tree.awareness,
      holderKey: membership.me.holderKey,
    });
    editor.on("transaction", () => drawPressed(editor));
    drawPressed(editor);
    recordVersions(new History(doc), editor, () => membership.me.name);
    const verified = new VerifiedNames(doc, catalog.page(lane) ?? { lane, formerLanes: [] }, membership.remembered);
    const authors = new Authors(provider, membership.directory, verified);
    if (space.mayWrite)
      for (const former of catalog.page(lane)?.formerLanes ?? []) membership.drafts.follow(former, lane);
    const comments = new Comments(provider, editor, authors, membership, lane);
    this.#open = { lane, editor, authors, comments, release: this.workspace.library.hold("shown", lane) };
    this.#loading = setTimeout(() => {
      this.#loading = undefined;
      this.#drawWaiting();
    }, LOADING_MS);
    this.#draw();
    this.#announce();
    article.dataset.lane = lane;
    byTestId("page").scrollTop = 0;
  }

  /** Marks the match of a search, in the text or in a comment. */
  mark({ words, isInComment }: Found): void {
    if (!this.#open) return;
    markHit(this.#open.editor.view, isInComment ? [] : words);
    this.#open.comments.mark(isInComment ? words : []);
  }

  close(): void {
    if (!this.#open) return;
    this.#open.comments.close();
    this.#open.editor.destroy();
    this.#open.release();
    this.#open = null;
    this.#writesAnyway = this.#isMissing = false;
    clearTimeout(this.#loading);
    this.#drawWaiting();
    this.#announce();
    byTestId("here").replaceChildren();
    this.assurance.show(null);
    this.#title.blur();
    this.#titleField.show(null);
    byTestId("crumbs").replaceChildren();
    showNote("page");
    showNote("action");
  }

  #draw(): void {
    const { page, editor } = this;
    if (!page || !editor) return;
    const { catalog, membership, space } = this.workspace;
    this.#titleField.show(page.lane);
    this.#title.placeholder = UNTITLED;
    document.title = `${page.title} · ${membership.info.title}`;
    const path = catalog
      .ancestors(page)
      .map((above) => element("li", {}, element("a", { href: addressOf(above), dir: "auto" }, above.title)));
    byTestId("crumbs").replaceChildren(
      ...(space.isPrivate
        ? [element("li", {}, element("a", { href: addressOfSpace(space.id), dir: "auto" }, space.name))]
        : []),
      ...path,
      element("li", { "aria-current": "page" }, element("bdi", {}, page.title)),
    );

    const isClosed = page.hasLeft ? !this.isWriting : page.movedTo !== null;
    const isReadOnly = page.isArchived || isClosed || !space.mayWrite;
    const isMissing = this.#lacksText();
    if (editor.isEditable === (isReadOnly || isMissing)) editor.setEditable(!editor.isEditable, false);
    this.#isMissing = isMissing;
    this.assurance.show({ provider: this.workspace.page(page.lane), editor, isMissing });
    byTestId("article").classList.toggle("missing", isMissing);
    byTestId("article").removeAttribute("aria-busy");
    this.#drawWaiting();
    this.#title.disabled = isReadOnly;
    byTestId("article").classList.toggle("read-only", isReadOnly);
    if (page.movedTo === null) {
      showNote(
        "page",
        page.isArchived &&
          `${page.isArchiveRoot ? "This page" : "A page above this one"} is archived.${space.mayWrite ? " Use the page menu to restore this page." : ""}`,
      );
    } else if (page.hasLeft) {
      showNote("page", isClosed && `This is your copy from before the ${page.isDeleted ? "deletion" : "move"}.`);
    } else {
      const link = /^(https?:|\/)/.test(page.movedTo) && element("a", { href: page.movedTo }, "Open it there");
      showNote("page", "This page has moved to another wiki. ", link);
    }
  }

  /** The tree can report another member's first word before the page has it. That must not interrupt a writer. */
  #lacksText(): boolean {
    if (!this.#open || this.#writesAnyway || this.workspace.hasArrived(this.#open.lane)) return false;
    return this.#isMissing || !this.#open.editor.isFocused;
  }

  #drawWaiting(): void {
    const { page } = this;
    if (!page || !this.#isMissing || (this.#loading && navigator.onLine)) {
      showNote("waiting");
      return;
    }
    const cause = !navigator.onLine
      ? "It opens when you are online again."
      : this.workspace.page(page.lane).synced
        ? "Its author’s device has not sent the text yet."
        : "It is loading.";
    const write = action("Write in it anyway", { class: "plain", "data-testid": "write-anyway" }, async () => {
      this.#writesAnyway = true;
      this.#draw();
      this.editor?.view.focus();
    });
    const choice = !this.#title.disabled && element("span", { class: "buttons" }, write);
    showNote("waiting", `This page has not reached this device yet. ${cause}`, choice);
  }

  #announce(): void {
    const { awareness } = this.workspace.tree;
    const { name, holderKey } = this.workspace.membership.me;
    const presence: Presence = { user: { name, holderKey, color: tintOf(holderKey) }, page: this.#open?.lane ?? "" };
    awareness.setLocalState({ ...awareness.getLocalState(), ...presence });
  }

  #drawReaders(): void {
    if (!this.#open) return;
    const readers = new Map<string, string>();
    for (const { page, user } of this.workspace.tree.awareness.getStates().values() as Iterable<Presence>) {
      if (user && page === this.#open?.lane) readers.set(user.holderKey, user.name);
    }
    readers.delete(this.workspace.membership.me.holderKey);
    byTestId("here").replaceChildren(
      ...[...readers].map(([key, name]) =>
        element("li", {}, face(name, key), element("span", { class: "visually-hidden" }, name)),
      ),
    );
  }
}
