/** Tells a member of each space that they have lost. The note stays, in every tab, until it is dismissed or its edits are discarded. */
import { element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { UNKNOWN_DELETER } from "../directory.js";
import type { Remembered } from "../memory.js";
import { showNote } from "../note.js";
import { addressOfSpace } from "../route.js";

interface Loss {
  name: string;
  isDeleted: boolean;
  /** The name of the person who deleted it. A note of release 0.8.0 lacks it. */
  deleter?: string | null;
  hasUnsent: boolean;
}

export class LostSpaces {
  /** Called when the member wants to discard the unsent edits of a space. */
  onDiscard?: (id: string) => void;
  readonly #prefix: string;

  constructor({ slot }: Remembered) {
    this.#prefix = `${slot} lost `;
  }

  get #ids(): string[] {
    const keys = Object.keys(localStorage).filter((key) => key.startsWith(this.#prefix));
    return keys.map((key) => key.slice(this.#prefix.length)).sort();
  }

  add(id: string, loss: Loss): void {
    localStorage.setItem(this.#prefix + id, JSON.stringify(loss));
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
    const { name, isDeleted, deleter, hasUnsent }: Loss = JSON.parse(localStorage.getItem(this.#prefix + id) ?? "{}");
    const dismiss = action("Dismiss", { class: "plain" }, async () => this.dismiss(id));
    const discard = action("Discard my edits", { class: "plain", "data-testid": "discard-lost-edits" }, async () =>
      this.onDiscard?.(id),
    );
    return element(
      "span",
      { "data-testid": "lost-space" },
      isDeleted && element("bdi", {}, deleter ?? UNKNOWN_DELETER),
      isDeleted ? " has deleted the space “" : "You are no longer a member of the space “",
      element("bdi", {}, name),
      isDeleted ? "”, with all its pages." : "”. One of its owners can add you again.",
      hasUnsent && " Your last edits in it were not sent. ",
      hasUnsent && element("a", { href: addressOfSpace(id) }, "Open the space"),
      hasUnsent && " to copy or export them.",
      element("span", { class: "buttons" }, hasUnsent ? discard : dismiss),
    );
  }
}
