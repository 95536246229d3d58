/** Comments of a page, in its document: they travel, and are verified, with the text. */
import type { Editor } from "@tiptap/core";
import type { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { byTestId, element } from "../../shared/dom.js";
import { type Authors, type Byline, byline } from "../authors.js";
import { confirmAction } from "../dialog.js";
import { COMMENTS } from "../names.js";
import { showError } from "../note.js";
import { face } from "../people.js";
import type { Member } from "../service.js";
import { locate } from "../terms.js";
import type { CommentDrafts } from "./drafts.js";
import { CommentForm } from "./form.js";

export interface Comment {
  by: string;
  name: string;
  atMs: number;
  text: string;
  /** What was selected. */
  quote?: string;
  isDone?: boolean;
  editedAtMs?: number;
}

const WHEN = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
const QUOTE = 160;
/** Any member may resolve a comment. Its author must have signed the other fields. */
const SIGNED_FIELDS = ["text", "quote", "atMs", "editedAtMs"];
/** After these, more authors may be known. */
const PROOF_EVENTS = ["durable", "sync", "sync-status"] as const;

type Fields = Y.Map<string | number | boolean>;

interface Rendered {
  item: HTMLLIElement;
  showAuthor(author: Byline): void;
}

export function bylineOf(comment: Fields, authors: Authors): Byline {
  // Yjs has no public way to get the id of a map's entry.
  const ids = SIGNED_FIELDS.flatMap((field) => comment._map.get(field)?.id ?? []);
  return authors.of(ids, { name: String(comment.get("name")), by: String(comment.get("by")) });
}

export class Comments {
  readonly #where = byTestId("comments");
  readonly #list: Y.Array<Fields>;
  readonly #items = element("ol");
  readonly #title = element("h2", { id: "comments-title" });
  readonly #toggle = element("button", { type: "button", class: "quiet", "data-testid": "show-resolved" });
  readonly #changed = () => this.#draw();
  readonly #form: CommentForm;
  /** The open edits, by the key of their draft. They outlast a redraw. */
  readonly #edits = new Map<string, CommentForm>();
  /** Each comment's element, and what it was made from. */
  readonly #drawn = new WeakMap<Fields, Rendered & { fields: string; form: CommentForm | null }>();
  #showsResolved = false;
  #drawnBylines = "";
  /** The folded words that a search has found in a comment. */
  #found: readonly string[] = [];

  constructor(
    private readonly provider: RemudaProvider,
    editor: Editor,
    private readonly authors: Authors,
    private readonly me: () => Member,
    private readonly drafts: CommentDrafts,
    private readonly lane: string,
  ) {
    this.#list = provider.doc.getArray(COMMENTS);
    this.#form = new CommentForm({
      drafts,
      key: lane,
      selection() {
        const { doc, selection } = editor.state;
        return doc.textBetween(selection.from, selection.to, " ").slice(0, QUOTE);
      },
      send: ({ text, quote }) => {
        const { holderKey: by, name } = me();
        const comment: Comment = { by, name, atMs: Date.now(), text, ...(quote !== "" && { quote }) };
        this.#list.push([new Y.Map(Object.entries(comment))]);
      },
    });
    addEventListener("storage", this.#followDrafts);
    this.#where.replaceChildren(element("header", {}, this.#title, this.#toggle), this.#items, this.#form.element);
    this.#toggle.addEventListener("click", () => {
      this.#showsResolved = !this.#showsResolved;
      this.#draw();
    });
    this.#where.hidden = false;
    this.#list.observeDeep(this.#changed);
    for (const name of PROOF_EVENTS) provider.on(name, this.refresh);
    this.#draw();
  }

  close(): void {
    removeEventListener("storage", this.#followDrafts);
    this.#list.unobserveDeep(this.#changed);
    for (const name of PROOF_EVENTS) this.provider.off(name, this.refresh);
  }

  mark(words: readonly string[]): void {
    this.#found = words;
    this.#draw();
  }

  #hitIn(comment: Fields): { from: number; to: number } | null {
    return this.#found.length > 0 ? locate(String(comment.get("text")), this.#found) : null;
  }

  /** Draws the comments again if a name or its standing has changed. */
  readonly refresh = (): void => {
    if (this.#bylines() !== this.#drawnBylines) this.#draw();
  };

  #bylines(): string {
    return JSON.stringify(this.#list.map((comment) => bylineOf(comment, this.authors)));
  }

  readonly #followDrafts = ({ key }: StorageEvent): void => {
    if (!key?.startsWith(this.drafts.prefix + this.lane)) return;
    for (const form of [this.#form, ...this.#edits.values()]) form.load();
    this.#draw();
  };

  #draftKey({ _item: item }: Fields): string {
    return `${this.lane} ${item?.id.client}.${item?.id.clock}`;
  }

  /** A comment can be deleted on another device while it is being edited here. The edit then becomes a new draft. */
  #rescueEdits(): void {
    const present = new Set(this.#list.map((comment) => this.#draftKey(comment)));
    for (const key of this.drafts.keys(`${this.lane} `)) {
      const [client = 0, clock = 0] = key
        .slice(this.lane.length + 1)
        .split(".")
        .map(Number);
      // Until the page has loaded, a missing comment is not a deleted one.
      if (present.has(key) || Y.getState(this.provider.doc.store, client) <= clock) continue;
      this.#form.append(this.drafts.get(key)?.text ?? "");
      this.drafts.set(key, null);
      showError("The comment that you were editing was deleted. Your text is in the box for a new comment.");
    }
  }

  #draw(): void {
    this.#rescueEdits();
    this.#drawnBylines = this.#bylines();
    const all = this.#list.toArray();
    const open = all.filter((comment) => comment.get("isDone") !== true);
    this.#title.textContent = open.length === 0 ? "Comments" : `Comments (${open.length})`;
    const resolved = all.length - open.length;
    const active = document.activeElement;
    const focused = [...this.#items.children].findIndex((item) => item.contains(active));
    this.#toggle.hidden = resolved === 0;
    this.#toggle.textContent = `${this.#showsResolved ? "Hide" : "Show"} resolved (${resolved})`;
    const shown = all.filter(
      (it) =>
        this.#showsResolved || it.get("isDone") !== true || this.drafts.get(this.#draftKey(it)) || this.#hitIn(it),
    );
    const items = new Set<Element>(shown.map((comment) => this.#item(comment)));
    for (const child of [...this.#items.children]) if (!items.has(child)) child.remove();
    let next = this.#items.firstElementChild;
    for (const item of items) {
      if (item === next) next = item.nextElementSibling;
      else this.#items.insertBefore(item, next);
    }
    if (focused < 0) return;
    const target = active?.isConnected
      ? (active as HTMLElement)
      : this.#items.children[focused]?.querySelector<HTMLElement>("textarea, button");
    (target ?? this.#form.field).focus({ preventScroll: true });
  }

  /** Null unless the comment is being edited. */
  #editForm(comment: Fields): CommentForm | null {
    const key = this.#draftKey(comment);
    const send = ({ text }: { text: string }): void => {
      if (text === comment.get("text")) return;
      this.provider.doc.transact(() => {
        comment.set("text", text);
        comment.set("editedAtMs", Date.now());
      });
    };
    if (!this.drafts.get(key)) this.#edits.delete(key);
    else if (!this.#edits.has(key))
      this.#edits.set(key, new CommentForm({ drafts: this.drafts, key, send, onClose: this.#changed }));
    return this.#edits.get(key) ?? null;
  }

  #isOwn(comment: Fields): boolean {
    const { holderKey, users = [] } = this.me();
    return [holderKey, ...users].includes(String(comment.get("by")));
  }

  #actions(comment: Fields): HTMLElement {
    const { text, isDone } = comment.toJSON() as Comment;
    const button = (label: string, id: string, run: () => void): HTMLElement => {
      const made = element(
        "button",
        {
          type: "button",
          class: "plain",
          "aria-label": `${label}: ${text.slice(0, 40)}`,
          "data-testid": `comment-${id}`,
        },
        label,
      );
      made.addEventListener("click", run);
      return made;
    };
    const edit = (): void => {
      try {
        this.drafts.set(this.#draftKey(comment), { text, quote: "" });
      } catch (error) {
        showError(error);
      }
      this.#draw();
      this.#editForm(comment)?.field.focus();
    };
    const remove = (): void =>
      confirmAction(
        "Delete this comment?",
        "It is removed for every member, and cannot be restored.",
        "Delete",
        async () => {
          const at = this.#list.toArray().indexOf(comment);
          if (at >= 0) this.#list.delete(at);
        },
      );
    const isOwn = this.#isOwn(comment);
    const done = button(isDone ? "Reopen" : "Done", "done", () => comment.set("isDone", !isDone));
    return element(
      "span",
      { class: "buttons" },
      done,
      isOwn && button("Edit", "edit", edit),
      isOwn && button("Delete", "delete", remove),
    );
  }

  /** An unchanged comment keeps its element, so that a redraw loses no click, focus or selection. */
  #item(comment: Fields): HTMLLIElement {
    const [fields, form] = [
      JSON.stringify([comment.toJSON(), this.#isOwn(comment), this.#hitIn(comment)]),
      this.#editForm(comment),
    ];
    let drawn = this.#drawn.get(comment);
    if (drawn?.fields !== fields || drawn.form !== form) drawn = { fields, form, ...this.#render(comment, form) };
    this.#drawn.set(comment, drawn);
    drawn.showAuthor(bylineOf(comment, this.authors));
    return drawn.item;
  }

  #render(comment: Fields, form: CommentForm | null): Rendered {
    const { atMs, text, quote, isDone, editedAtMs } = comment.toJSON() as Comment;
    const date = new Date(atMs);
    const time = element(
      "time",
      { datetime: date.toISOString() },
      WHEN.format(date),
      editedAtMs !== undefined && " (edited)",
    );
    const resolved = isDone === true ? [element("span", { class: "resolved" }, "Resolved")] : [];
    const hit = this.#hitIn(comment);
    const said = hit
      ? [text.slice(0, hit.from), element("mark", { class: "hit" }, text.slice(hit.from, hit.to)), text.slice(hit.to)]
      : [text];
    const heading = element("p", { class: "by" });
    const item = element(
      "li",
      { "data-testid": "comment" },
      element("span"),
      element(
        "div",
        {},
        heading,
        quote !== undefined && element("blockquote", { dir: "auto" }, quote),
        form?.element ?? element("p", { class: "said", dir: "auto" }, ...said),
      ),
      !form && this.#actions(comment),
    );
    const showAuthor = (author: Byline): void => {
      item.firstElementChild?.replaceWith(
        author.standing === "unverified"
          ? element("span", { class: "face unknown", "aria-hidden": "true" }, "?")
          : face(author.name, author.key),
      );
      heading.replaceChildren(byline(author), " ", time, ...resolved);
    };
    return { item, showAuthor };
  }
}
