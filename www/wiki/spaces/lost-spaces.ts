/** Tells a member of each space that they have lost. The note stays, in every tab, until it is dismissed. */
import { element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import type { Remembered } from "../memory.js";
import { showNote } from "../note.js";

export class LostSpaces {
  readonly #prefix: string;

  constructor({ slot }: Remembered) {
    this.#prefix = `${slot} lost `;
  }

  get #ids(): string[] {
    const keys = Object.keys(localStorage).filter((key) => key.startsWith(this.#prefix));
    return keys.map((key) => key.slice(this.#prefix.length)).sort();
  }

  add(id: string, name: string): void {
    localStorage.setItem(this.#prefix + id, name);
  }

  delete(id: string): void {
    localStorage.removeItem(this.#prefix + id);
  }

  dismiss(id: string): void {
    this.delete(id);
    this.draw();
  }

  clear(): void {
    for (const id of this.#ids) this.delete(id);
  }

  draw(): void {
    showNote("spaces", ...this.#ids.map((id) => this.#note(id)));
  }

  #note(id: string): HTMLElement {
    const dismiss = action("Dismiss", { class: "plain" }, async () => this.dismiss(id));
    return element(
      "span",
      { "data-testid": "lost-space" },
      "You are no longer a member of the space “",
      element("bdi", {}, localStorage.getItem(this.#prefix + id)),
      "”, so its pages are gone from your wiki. One of its owners can add you again, unless it was deleted.",
      element("span", { class: "buttons" }, dismiss),
    );
  }
}
