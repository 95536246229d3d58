/** Comments of a page, in its document: they travel, and are verified, with the text. */
import type { Editor } from "@tiptap/core";
import type { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { byTestId, element } from "../shared/dom.js";
import { type Authors, type Byline, byline } from "./authors.js";
import { COMMENTS } from "./names.js";
import { face } from "./people.js";

export interface Comment {
  by: string;
  name: string;
  atMs: number;
  text: string;
  /** What was selected. */
  quote?: string;
  isDone?: boolean;
}

const WHEN = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
const QUOTE = 160;
/** Any member may resolve a comment. Its author must have signed the other fields. */
const SIGNED_FIELDS = ["text", "quote", "atMs"];
/** After these, more authors may be known. */
const PROOF_EVENTS = ["durable", "sync", "sync-status"] as const;

type Fields = Y.Map<string | number | boolean>;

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
  #quote = "";
  #showsResolved = false;
  #drawnBylines = "";

  constructor(
    private readonly provider: RemudaProvider,
    private readonly editor: Editor,
    private readonly authors: Authors,
    private readonly me: () => { holderKey: string; name: string },
  ) {
    this.#list = provider.doc.getArray(COMMENTS);
    this.#where.replaceChildren(element("header", {}, this.#title, this.#toggle), this.#items, this.#form());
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
    this.#list.unobserveDeep(this.#changed);
    for (const name of PROOF_EVENTS) this.provider.off(name, this.refresh);
  }

  /** Draws the comments again if a name or its standing has changed. */
  readonly refresh = (): void => {
    if (this.#bylines() !== this.#drawnBylines) this.#draw();
  };

  #bylines(): string {
    return JSON.stringify(this.#list.map((comment) => bylineOf(comment, this.authors)));
  }

  #form(): HTMLFormElement {
    const text = element("textarea", { rows: "1", placeholder: "Add a comment", "aria-label": "Add a comment", "data-testid": "comment-text", maxlength: "4000" });
    const quoted = element("blockquote", { hidden: "" });
    const form = element("form", {}, quoted, text, element("button", { type: "submit", "data-testid": "comment-add" }, "Comment"));
    // Whoever selected something before is speaking of that.
    text.addEventListener("focus", () => {
      const { from, to } = this.editor.state.selection;
      this.#quote = this.editor.state.doc.textBetween(from, to, " ").slice(0, QUOTE);
      quoted.textContent = this.#quote;
      quoted.hidden = this.#quote === "";
    });
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      const said = text.value.trim();
      if (said === "") return;
      const { holderKey: by, name } = this.me();
      const comment: Comment = { by, name, atMs: Date.now(), text: said, ...(this.#quote !== "" && { quote: this.#quote }) };
      this.#list.push([new Y.Map(Object.entries(comment))]);
      text.value = this.#quote = "";
      quoted.hidden = true;
    });
    return form;
  }

  #draw(): void {
    this.#drawnBylines = this.#bylines();
    const open = this.#list.toArray().filter((comment) => comment.get("isDone") !== true);
    this.#title.textContent = open.length === 0 ? "Comments" : `Comments (${open.length})`;
    const resolved = this.#list.length - open.length;
    const focused = [...this.#items.children].findIndex((item) => item.contains(document.activeElement));
    this.#toggle.hidden = resolved === 0;
    this.#toggle.textContent = `${this.#showsResolved ? "Hide" : "Show"} resolved (${resolved})`;
    this.#items.replaceChildren(...(this.#showsResolved ? this.#list.toArray() : open).map((comment) => this.#item(comment)));
    if (focused >= 0) (this.#items.children[focused]?.querySelector("button") ?? this.#where.querySelector("textarea"))?.focus();
  }

  #item(comment: Fields): HTMLLIElement {
    const { atMs, text, quote, isDone } = comment.toJSON() as Comment;
    const author = bylineOf(comment, this.authors);
    const date = new Date(atMs);
    const label = isDone ? "Reopen" : "Done";
    const done = element("button", { type: "button", class: "plain", "aria-label": `${label}: ${text.slice(0, 40)}` }, label);
    done.addEventListener("click", () => comment.set("isDone", !isDone));
    return element(
      "li",
      { "data-testid": "comment" },
      author.standing === "unverified" ? element("span", { class: "face unknown", "aria-hidden": "true" }, "?") : face(author.name, author.key),
      element(
        "div",
        {},
        element("p", { class: "by" }, byline(author), " ", element("time", { datetime: date.toISOString() }, WHEN.format(date)), isDone === true && element("span", { class: "resolved" }, "Resolved")),
        quote !== undefined && element("blockquote", {}, quote),
        element("p", {}, text),
      ),
      done,
    );
  }
}
