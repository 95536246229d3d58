/** The threads below a page. They are in its document, so they travel, and are verified, with the text. */
import type { Editor } from "@tiptap/core";
import { shownLayout } from "remuda/tiptap/internal";
import type { RemudaProvider } from "remuda/yjs";
import type * as Y from "yjs";
import { byTestId, element } from "../../shared/dom.js";
import type { Authors, Byline } from "../authors.js";
import { confirmAction } from "../dialog.js";
import type { Membership } from "../membership.js";
import { showError } from "../note.js";
import { locate } from "../terms.js";
import { type CommentView, commentButton, commentView, type Look } from "./comment-view.js";
import type { Quoted } from "./drafts.js";
import type { CommentForm } from "./form.js";
import { Forms } from "./forms.js";
import { QuoteMarks, quoteFinder } from "./quote-marks.js";
import { anchorAt, MAX_QUOTE_LENGTH, type Span } from "./quotes.js";
import { Reading } from "./reading.js";
import {
  addComment,
  type Comment,
  commentsOf,
  type Fields,
  isOwn,
  setOpen,
  type Thread,
  threadsOf,
} from "./threads.js";

/** Any member may close a thread. A comment's author must have signed its other fields. */
const SIGNED_FIELDS = ["text", "quote", "anchor", "replyTo", "atMs", "editedAtMs"];
/** After these, more authors may be known. */
const PROOF_EVENTS = ["durable", "sync", "sync-status"] as const;

interface ThreadView {
  item: HTMLLIElement;
  list: HTMLOListElement;
  reply: HTMLButtonElement;
}

export function bylineOf(comment: Fields, authors: Authors): Byline {
  // Yjs has no public way to get the id of a map's entry.
  const ids = SIGNED_FIELDS.flatMap((field) => comment._map.get(field)?.id ?? []);
  return authors.of(ids, { name: String(comment.get("name")), by: String(comment.get("by")) });
}

function quotedIn(editor: Editor): Quoted {
  const { doc, selection } = editor.state;
  // A selection of cells has a range for each.
  const spans = selection.ranges.map(({ $from, $to }): Span => [$from.pos, $to.pos]).sort(([a], [b]) => a - b);
  const quote = spans.map(([from, to]) => doc.textBetween(from, to, " ")).join(" ");
  if (!quote || !spans[0]) return { quote };
  const prefix = quoteFinder(editor).prefixOf(spans[0]);
  return { quote: quote.slice(0, MAX_QUOTE_LENGTH), anchor: anchorAt(shownLayout(editor), spans), prefix };
}

/** Leaves the elements that stay in their place, so that a redraw loses no click, focus or selection. */
function setChildren(parent: Element, children: Element[]): void {
  const wanted = new Set(children);
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove();
  let next = parent.firstElementChild;
  for (const child of children) {
    if (child === next) next = child.nextElementSibling;
    else parent.insertBefore(child, next);
  }
}

export class Comments {
  readonly #doc: Y.Doc;
  readonly #items = element("ol");
  readonly #title = element("h2", { id: "comments-title" });
  readonly #toggle = element("button", { type: "button", class: "quiet", "data-testid": "show-resolved" });
  readonly #closing = new AbortController();
  readonly #forms: Forms;
  readonly #marks: QuoteMarks;
  readonly #reading: Reading;
  /** Each comment's element, and what it was made from. */
  readonly #commentViews = new WeakMap<Fields, CommentView & { look: string; form: CommentForm | undefined }>();
  /** By the thread's first comment. */
  readonly #threadViews = new WeakMap<Fields, ThreadView>();
  #threads: Thread[] = [];
  #showsResolved = false;
  #drawnBylines = "";
  /** The folded words that a search has found in a comment. */
  #found: readonly string[] = [];

  constructor(
    provider: RemudaProvider,
    editor: Editor,
    private readonly authors: Authors,
    private readonly membership: Pick<Membership, "me" | "drafts" | "readComments">,
    lane: string,
  ) {
    const { doc } = provider;
    const { signal } = this.#closing;
    const draw = (): void => this.#draw();
    this.#doc = doc;
    this.#forms = new Forms({
      doc,
      drafts: membership.drafts,
      lane,
      selection: () => quotedIn(editor),
      startThread: ({ text, ...quoted }) => {
        addComment(doc, membership.me, { text, ...(quoted.quote && quoted) });
        // Otherwise the next comment would quote the same words.
        editor.commands.setTextSelection(editor.state.selection.to);
      },
      onChange: draw,
      signal,
    });
    this.#marks = new QuoteMarks(
      editor,
      (id) => this.#goTo(this.#threads.find((it) => it.id === id)?.comments[0]),
      signal,
    );
    this.#reading = new Reading({
      read: membership.readComments,
      me: () => membership.me,
      elementOf: (comment) => this.#commentViews.get(comment)?.item,
      goTo: (comment) => this.#goTo(comment),
      signal,
    });
    const section = byTestId("comments");
    const header = element("header", {}, this.#title, this.#toggle);
    section.replaceChildren(header, this.#items, this.#forms.newThread.element);
    section.hidden = false;
    this.#toggle.addEventListener("click", () => {
      this.#showsResolved = !this.#showsResolved;
      draw();
    });
    membership.readComments.addEventListener("change", draw, { signal });
    commentsOf(doc).observeDeep(draw);
    for (const name of PROOF_EVENTS) provider.on(name, this.refresh);
    signal.addEventListener("abort", () => {
      commentsOf(doc).unobserveDeep(draw);
      for (const name of PROOF_EVENTS) provider.off(name, this.refresh);
    });
    draw();
  }

  /** Call it while the text is still on screen, because the comments in view then count as read. */
  close(): void {
    this.#closing.abort();
  }

  mark(words: readonly string[]): void {
    this.#found = words;
    this.#draw();
  }

  /** Draws the comments again if a name or its standing has changed. */
  readonly refresh = (): void => {
    if (this.#bylines() !== this.#drawnBylines) this.#draw();
  };

  #bylines(): string {
    return JSON.stringify(commentsOf(this.#doc).map((comment) => bylineOf(comment, this.authors)));
  }

  #hitIn(comment: Fields): Look["hit"] {
    return this.#found.length > 0 ? locate(String(comment.get("text")), this.#found) : null;
  }

  #goTo(comment: Fields | undefined): void {
    const item = comment && this.#commentViews.get(comment)?.item;
    item?.scrollIntoView({ block: "center" });
    item?.focus({ preventScroll: true });
  }

  #draw(): void {
    this.#forms.rescueDrafts();
    this.#drawnBylines = this.#bylines();
    this.#threads = threadsOf(this.#doc);
    this.#marks.show(this.#threads);
    this.#reading.show(this.#threads);
    const open = this.#threads.filter(({ isOpen }) => isOpen).length;
    const resolved = this.#threads.length - open;
    this.#title.textContent = open === 0 ? "Comments" : `Comments (${open})`;
    this.#toggle.hidden = resolved === 0;
    this.#toggle.textContent = `${this.#showsResolved ? "Hide" : "Show"} resolved (${resolved})`;

    const active = document.activeElement;
    const focused = [...this.#items.children].findIndex((item) => item.contains(active));
    const isWanted = (comment: Fields): boolean => this.#forms.hasDraft(comment) || this.#hitIn(comment) !== null;
    const isShown = (it: Thread): boolean => this.#reading.shows(it) || it.comments.some(isWanted);
    const shown = this.#showsResolved ? this.#threads : this.#threads.filter(isShown);
    const items = shown.map((thread) => this.#drawThread(thread));
    setChildren(this.#items, items);
    if (focused < 0 || active?.isConnected) return;
    // The next key must not close the thread that a reply has just been sent to.
    const wasInReply = active?.matches(".reply, .reply *");
    const successor = items[focused]?.querySelector<HTMLElement>(wasInReply ? "button.reply" : "textarea, button");
    (successor ?? this.#forms.newThread.field).focus({ preventScroll: true });
  }

  /** A thread's elements outlast its replies, so their actions look it up again. */
  #threadOf(comment: Fields): Thread | undefined {
    return this.#threads.find(({ comments }) => comments.includes(comment));
  }

  #drawThread(thread: Thread): HTMLLIElement {
    const [first] = thread.comments;
    const { item, list, reply } = this.#threadViews.get(first) ?? this.#addThreadView(first);
    const form = this.#forms.of("reply", first, (text) => {
      this.#reading.markRead(this.#threadOf(first)?.comments ?? []);
      addComment(this.#doc, this.membership.me, { text, replyTo: thread.id });
    });
    const comments = thread.comments.map((comment) => this.#drawComment(comment, thread));
    setChildren(list, comments);
    setChildren(item, [list, form?.element ?? reply]);
    return item;
  }

  #addThreadView(first: Fields): ThreadView {
    const reply = commentButton("Reply", "reply", String(first.get("text")), () =>
      this.#forms.begin("reply", first, ""),
    );
    reply.classList.add("reply");
    const view = { item: element("li", { class: "thread", "data-testid": "thread" }), list: element("ol"), reply };
    this.#threadViews.set(first, view);
    return view;
  }

  #drawComment(comment: Fields, thread: Thread): HTMLLIElement {
    const { isOpen } = thread;
    const [first] = thread.comments;
    const look: Look = {
      comment: comment.toJSON() as Comment,
      thread: comment !== first ? null : isOpen ? "open" : "closed",
      isOwn: isOwn(comment, this.membership.me),
      hit: this.#hitIn(comment),
    };
    const form = this.#forms.of("edit", comment, (text) => this.#edit(comment, text));
    let view = this.#commentViews.get(comment);
    if (view?.look !== JSON.stringify(look) || view.form !== form) {
      const made = commentView(look, form?.element, {
        toggle: () => this.#toggleThread(comment),
        edit: () => this.#forms.begin("edit", comment, look.comment.text),
        remove: () => this.#remove(comment),
        showQuote: () => this.#showQuote(comment),
      });
      view = { ...made, look: JSON.stringify(look), form };
      this.#commentViews.set(comment, view);
    }
    view.showHeading(bylineOf(comment, this.authors), this.#reading.shows(thread) && this.#reading.isNew(comment));
    return view.item;
  }

  #toggleThread(comment: Fields): void {
    const thread = this.#threadOf(comment);
    if (!thread) return;
    this.#reading.markRead(thread.comments);
    setOpen(this.#doc, thread, !thread.isOpen);
  }

  #showQuote(comment: Fields): void {
    if (!this.#marks.scrollTo(comment)) showError("The quoted words are no longer in the text.");
  }

  #edit(comment: Fields, text: string): void {
    if (text === comment.get("text")) return;
    this.#doc.transact(() => {
      comment.set("text", text);
      comment.set("editedAtMs", Date.now());
    });
  }

  #remove(comment: Fields): void {
    const [first, reply] = this.#threadOf(comment)?.comments ?? [];
    const replies = first === comment && reply ? " Its replies stay." : "";
    const consequence = `It is removed for every member, and cannot be restored.${replies}`;
    confirmAction("Delete this comment?", consequence, "Delete", async () => {
      const list = commentsOf(this.#doc);
      const at = list.toArray().indexOf(comment);
      if (at >= 0) list.delete(at);
    });
  }
}
