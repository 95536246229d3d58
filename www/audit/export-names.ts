/** Shows the names and the ids of an export, so that different ones look different. */
import { quotedName } from "remuda/inspect";
import { digest, element } from "../shared/dom.js";

const ID = /^[\da-f]{64}$/;
const SHOWN_DIGITS = 8;

export class Names {
  /** How many ids have each start. */
  readonly #starts = new Map<string, number>();

  /** `all` has each user and each lane of the export once. */
  constructor(all: Iterable<string>) {
    for (const name of all) {
      const start = name.slice(0, SHOWN_DIGITS);
      this.#starts.set(start, (this.#starts.get(start) ?? 0) + 1);
    }
  }

  plain(name: string): HTMLElement {
    if (ID.test(name) && this.#starts.get(name.slice(0, SHOWN_DIGITS)) === 1) return digest(name);
    return element("bdi", { class: "mono" }, /^[\w@./-]{1,64}$/.test(name) ? name : quotedName(name));
  }

  /** A proven name, and the exporter's label for it. */
  labelled(name: string, label: string | undefined): HTMLElement {
    return element("strong", {}, this.plain(name), ...(label ? [" (", element("bdi", {}, label), ")"] : []));
  }
}
