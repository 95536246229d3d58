/** The form for a new comment, a reply or an edit. Its text is always a stored draft. */
import { element, grouped } from "../../shared/dom.js";
import { messageOf } from "../note.js";
import type { CommentDrafts, Draft, Quoted } from "./drafts.js";

const MAX_LENGTH = 4_000;
const KINDS = {
  new: { label: "Add a comment", verb: "Comment", fieldId: "comment-text", submitId: "comment-add" },
  reply: { label: "Your reply", verb: "Reply", fieldId: "comment-reply-text", submitId: "comment-reply-add" },
  edit: { label: "Edit your comment", verb: "Save", fieldId: "comment-edit-text", submitId: "comment-save" },
};

export interface FormOptions {
  kind: keyof typeof KINDS;
  drafts: CommentDrafts;
  key: string;
  send(draft: Draft): void;
  /** For a new comment: the text that is selected in the page. */
  selection?(): Quoted;
  /** For an edit or a reply: called after it was sent or cancelled. */
  onClose?(): void;
}

export class CommentForm {
  readonly element: HTMLFormElement;
  readonly field: HTMLTextAreaElement;
  readonly #quote = element("blockquote", { hidden: "", dir: "auto" });
  readonly #wrong = element("p", { class: "wrong", role: "alert" });
  #quoted: Quoted = { quote: "" };

  constructor(private readonly options: FormOptions) {
    const { selection, onClose } = options;
    const { label, verb, fieldId, submitId } = KINDS[options.kind];
    this.field = element("textarea", {
      rows: "1",
      dir: "auto",
      placeholder: label,
      "aria-label": label,
      "data-testid": fieldId,
    });
    const submit = element("button", { type: "submit", "data-testid": submitId }, verb);
    const cancel = element("button", { type: "button", class: "plain" }, "Cancel");
    this.element = element(
      "form",
      { class: options.kind === "reply" ? "reply" : undefined },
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
      if (selected === undefined || (!selected.quote && this.field.value)) return;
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
    const { text, ...quoted } = this.options.drafts.get(this.options.key) ?? { text: "", quote: "" };
    if (this.field.value !== text) this.field.value = text;
    this.#showQuote(quoted);
  }

  append(text: string): void {
    this.field.value = [this.field.value, text].filter(Boolean).join("\n\n");
    this.#store();
  }

  #showQuote(quoted: Quoted): void {
    this.#quoted = quoted;
    this.#quote.textContent = quoted.quote;
    this.#quote.hidden = quoted.quote === "";
  }

  #store(): void {
    const { drafts, key, onClose } = this.options;
    const text = this.field.value;
    try {
      drafts.set(key, text || onClose ? { text, ...this.#quoted } : null);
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
      this.options.send({ text, ...this.#quoted });
      this.#end();
    } else if (this.options.kind === "edit")
      this.#wrong.textContent = "Enter some text. To remove the comment, cancel and choose Delete.";
  }

  #end(): void {
    this.options.drafts.set(this.options.key, null);
    this.#wrong.textContent = "";
    this.load();
    this.options.onClose?.();
  }
}
