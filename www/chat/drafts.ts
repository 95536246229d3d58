/** A text field that all groups share. Each group has its own draft, so text never moves to another group. */
export class Drafts {
  readonly #input: HTMLInputElement;
  /** The drafts of the groups that are not shown. */
  readonly #hidden = new Map<string, string>();
  #group = "";

  constructor(input: HTMLInputElement) {
    this.#input = input;
  }

  show(group: string): void {
    if (group === this.#group) return;
    this.#hidden.set(this.#group, this.#input.value);
    this.#input.value = this.#hidden.get(group) ?? "";
    this.#group = group;
  }

  /** Empties the field, and returns its text with the group that it was written for. */
  take(): { group: string; text: string } {
    const text = this.#input.value.trim();
    this.#input.value = "";
    return { group: this.#group, text };
  }

  /** Returns text to its group's draft, before anything that was typed since. */
  putBack(group: string, text: string): void {
    const before = (typed = ""): string => `${text} ${typed}`.trimEnd();
    if (group === this.#group) this.#input.value = before(this.#input.value);
    else this.#hidden.set(group, before(this.#hidden.get(group)));
  }
}
