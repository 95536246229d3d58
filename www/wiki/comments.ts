/** Comments of a page, in its document: they travel, and are verified, with the text. */
import type { Editor } from "@tiptap/core";
import * as Y from "yjs";
import { byTestId, element } from "../shared/dom.js";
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

export class Comments {
  readonly #where = byTestId("comments");
  readonly #list: Y.Array<Y.Map<string | number | boolean>>;
  readonly #items = element("ol");
  readonly #title = element("h2", { id: "comments-title" });
  readonly #toggle = element("button", { type: "button", class: "quiet", "data-testid": "show-resolved" });
  readonly #changed = () => this.#draw();
  #quote = "";
  #showsResolved = false;

  constructor(
    doc: Y.Doc,
    private readonly editor: Editor,
    private readonly me: () => { holderKey: string; name: string },
  ) {
    this.#list = doc.getArray(COMMENTS);
    this.#where.replaceChildren(element("header", {}, this.#title, this.#toggle), this.#items, this.#form());
    this.#toggle.addEventListener("click", () => {
      this.#showsResolved = !this.#showsResolved;
      this.#draw();
    });
    this.#where.hidden = false;
    this.#list.observeDeep(this.#changed);
    this.#draw();
  }

  close(): void {
    this.#list.unobserveDeep(this.#changed);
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
    const open = this.#list.toArray().filter((comment) => comment.get("isDone") !== true);
    this.#title.textContent = open.length === 0 ? "Comments" : `Comments (${open.length})`;
    const resolved = this.#list.length - open.length;
    const focused = [...this.#items.children].findIndex((item) => item.contains(document.activeElement));
    this.#toggle.hidden = resolved === 0;
    this.#toggle.textContent = `${this.#showsResolved ? "Hide" : "Show"} resolved (${resolved})`;
    this.#items.replaceChildren(...(this.#showsResolved ? this.#list.toArray() : open).map((comment) => this.#item(comment)));
    if (focused >= 0) (this.#items.children[focused]?.querySelector("button") ?? this.#where.querySelector("textarea"))?.focus();
  }

  #item(comment: Y.Map<string | number | boolean>): HTMLLIElement {
    const { by, name, atMs, text, quote, isDone } = comment.toJSON() as Comment;
    const date = new Date(atMs);
    const label = isDone ? "Reopen" : "Done";
    const done = element("button", { type: "button", class: "plain", "aria-label": `${label}: ${text.slice(0, 40)}` }, label);
    done.addEventListener("click", () => comment.set("isDone", !isDone));
    return element(
      "li",
      { "data-testid": "comment" },
      face(name, by),
      element(
        "div",
        {},
        element("p", { class: "by" }, element("strong", {}, name), " ", element("time", { datetime: date.toISOString() }, WHEN.format(date)), isDone === true && element("span", { class: "resolved" }, "Resolved")),
        quote !== undefined && element("blockquote", {}, quote),
        element("p", {}, text),
      ),
      done,
    );
  }
}
