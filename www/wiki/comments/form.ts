/** The form for a new or an edited comment. Its text is always a stored draft. */
import { element, grouped } from "../../shared/dom.js";
import { messageOf } from "../note.js";
import type { CommentDrafts, Draft } from "./drafts.js";

const MAX_LENGTH = 4_000;

export interface FormOptions {
  drafts: CommentDrafts;
  key: string;
  send(draft: Draft): void;
  /** For a new comment: the text that is selected in the page. */
  selection?(): string;
  /** For an edit: called after it was sent or cancelled. */
  onClose?(): void;
}

export class CommentForm {
  readonly element: HTMLFormElement;
  readonly field: HTMLTextAreaElement;
  readonly #quote = element("blockquote", { hidden: "", dir: "auto" });
  readonly #wrong = element("p", { class: "wrong", role: "alert" });

  constructor(private readonly options: FormOptions) {
    const { selection, onClose } = options;
    const [label, id] = onClose ? ["Edit your comment", "comment-edit-text"] : ["Add a comment", "comment-text"];
    this.field = element("textarea", {
      rows: "1",
      dir: "auto",
      placeholder: label,
      "aria-label": label,
      "data-testid": id,
    });
    const submit = element(
      "button",
      { type: "submit", "data-testid": onClose ? "comment-save" : "comment-add" },
      onClose ? "Save" : "Comment",
    );
    const cancel = element("button", { type: "button", class: "plain" }, "Cancel");
    this.element = element(
      "form",
      {},
      this.#quote,
      this.field,
      element("span", { class: "buttons" }, onClose ? cancel : null, submit),
      this.#wrong,
    );
    cancel.addEventListener("click", () => this.#end());
    this.field.addEventListener("input", () => this.#store());
    this.field.addEventListener("focus", () => {
      // A draft keeps its quote until something else is selected.
      const selected = selection?.();
      if (selected === undefined || (!selected && this.field.value)) return;
      this.#showQuote(selected);
      this.#store();
    });
    this.element.addEventListener("submit", (event) => {
      event.preventDefault();
      this.#submit();
    });
    this.load();
  }

  /** Shows the stored draft, which another tab may have changed. */
  load(): void {
    const { text = "", quote = "" } = this.options.drafts.get(this.options.key) ?? {};
    if (this.field.value !== text) this.field.value = text;
    this.#showQuote(quote);
  }

  append(text: string): void {
    this.field.value = [this.field.value, text].filter(Boolean).join("\n\n");
    this.#store();
  }

  #showQuote(quote: string): void {
    this.#quote.textContent = quote;
    this.#quote.hidden = quote === "";
  }

  #store(): void {
    const { drafts, key, onClose } = this.options;
    const text = this.field.value;
    try {
      drafts.set(key, text || onClose ? { text, quote: this.#quote.textContent } : null);
      this.#wrong.textContent = "";
    } catch (error) {
      this.#wrong.textContent = messageOf(error);
    }
  }

  #submit(): void {
    const text = this.field.value.trim();
    if (text.length > MAX_LENGTH)
      this.#wrong.textContent = `A comment has at most ${grouped(MAX_LENGTH)} characters, and this one has ${grouped(text.length)}. Shorten or split it.`;
    else if (text) {
      this.options.send({ text, quote: this.#quote.textContent });
      this.#end();
    } else if (this.options.onClose)
      this.#wrong.textContent = "Enter some text. To remove the comment, cancel and choose Delete.";
  }

  #end(): void {
    this.options.drafts.set(this.options.key, null);
    this.#wrong.textContent = "";
    this.load();
    this.options.onClose?.();
  }
}
