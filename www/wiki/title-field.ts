/** The field of the open page's title. A teammate's rename shows in it at once, and the caret keeps its place. */
import type { Catalog } from "./catalog.js";
import type { Title } from "./title.js";

export class TitleField {
  #lane: string | null = null;
  /** The stored title that the field's text is based on. */
  #shown: Title | null = null;
  /** Changing the field would end a composition, so a teammate's rename waits for its end. */
  #activity: "idle" | "composing" | "outdated" | "writing" = "idle";

  constructor(
    private readonly field: HTMLTextAreaElement,
    private readonly catalog: Catalog,
  ) {
    field.addEventListener("input", () => this.#activity === "outdated" || this.#write());
    field.addEventListener("compositionstart", () => {
      this.#activity = "composing";
    });
    field.addEventListener("compositionend", () => {
      this.#activity = "idle";
      this.#write();
    });
  }

  get isComposing(): boolean {
    return this.#activity !== "idle";
  }

  /** Call it after each change of the page's entry. */
  show(lane: string | null): void {
    const title = lane === null ? null : this.catalog.titleOf(lane);
    if (lane !== this.#lane) [this.#lane, this.#shown, this.#activity] = [lane, null, "idle"];
    if (this.#activity === "composing" && title?.text !== this.#shown?.text) this.#activity = "outdated";
    if (this.#activity !== "idle") return;
    const [earlier, { selectionStart, selectionEnd }] = [this.#shown, this.field];
    const follow = (caret: number): number =>
      title && earlier ? title.follow(earlier, caret) : (title?.text.length ?? 0);
    this.#draw(title, follow(selectionStart), follow(selectionEnd));
  }

  #write(): void {
    if (this.#lane === null || !this.#shown) return;
    const [activity, { value, selectionEnd }] = [this.#activity, this.field];
    const shift =
      (this.catalog.titleOf(this.#lane)?.follow(this.#shown, selectionEnd) ?? 0) -
      Math.min(selectionEnd, this.#shown.text.length);
    this.#activity = "writing";
    this.catalog.rename(this.#lane, value.replace(/\n/g, " "), selectionEnd, this.#shown);
    this.#activity = activity;
    this.#draw(this.catalog.titleOf(this.#lane), selectionEnd + shift, selectionEnd + shift);
  }

  #draw(title: Title | null, from: number, to: number): void {
    const { field } = this;
    this.#shown = title;
    if (field.value === (title?.text ?? "")) return;
    field.value = title?.text ?? "";
    if (document.activeElement === field) field.setSelectionRange(from, to);
  }
}
