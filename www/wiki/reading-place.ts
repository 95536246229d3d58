/** Scrolls to the place that an address names, and returns the reader to their place on Back, Forward and reload. */
import { byTestId } from "../shared/dom.js";
import { randomHex } from "./bytes.js";
import { percentDecoded } from "./content/addresses.js";
import { anchorsOf, comparable, findPlace } from "./content/anchors.js";

const STORED = "wiki-place";
/** Selects the marked match of a search. Unlike an anchor, it does not start with `#`. */
const HIT = "mark.hit";

/** A top-level block, and how far its top is below the top of the window. It survives pictures that load late. */
type Place = [block: number, top: number];

export class ReadingPlace {
  readonly #scroller = byTestId("page");
  readonly #text = byTestId("text");
  /** The id of the history entry that is shown. */
  #entry: string | null = null;
  /** Held in view while the page arrives and grows, until the reader acts. */
  #wanted: Place | string | null = null;
  #scrolledTo = 0;

  constructor() {
    const release = (): void => {
      this.#wanted = null;
    };
    for (const name of ["wheel", "pointerdown", "keydown", "paste", "focusin"])
      this.#scroller.addEventListener(name, release, { passive: true, capture: true });
    this.#scroller.addEventListener("scroll", () => this.#scroller.scrollTop !== this.#scrolledTo && release());
    addEventListener("pagehide", () => this.#store());
    new ResizeObserver(() => this.#scroll()).observe(byTestId("article"));
  }

  /** `draw` shows the page of the current history entry. `anchor` is empty, or starts with `#`. */
  visit(anchor: string, draw: () => void): void {
    const isRepeat = this.#entry !== null && history.state?.entry === this.#entry;
    if (!isRepeat) this.#store();
    if (!history.state?.entry) history.replaceState({ entry: randomHex().slice(0, 12) }, "");
    this.#entry = history.state.entry;
    draw();
    if (isRepeat && !anchor) return;
    const stored: Place | null = isRepeat ? null : JSON.parse(sessionStorage.getItem(this.#key) ?? "null");
    this.#wanted = stored ?? anchor;
    this.#scroll();
  }

  showHit(): void {
    this.#wanted = HIT;
    this.#scroll();
  }

  get #key(): string {
    return `${STORED} ${this.#entry}`;
  }

  get #blocks(): Element[] {
    return [...(this.#text.querySelector(".ProseMirror")?.children ?? [])];
  }

  #store(): void {
    // A reader who has not moved returns to the same place.
    if (this.#entry === null || (this.#wanted !== null && this.#wanted !== HIT)) return;
    const blocks = this.#blocks;
    const visible = blocks.findIndex((block) => block.getBoundingClientRect().bottom > 0);
    const index = visible < 0 ? blocks.length - 1 : visible;
    const place: Place = [this.#scroller.scrollTop > 0 ? index : -1, blocks[index]?.getBoundingClientRect().top ?? 0];
    try {
      sessionStorage.setItem(this.#key, JSON.stringify(place));
    } catch (error) {
      console.warn("The place in the page was not stored.", error);
    }
  }

  #scroll(): void {
    const [wanted, scroller] = [this.#wanted, this.#scroller];
    if (wanted === null) return;
    if (typeof wanted !== "string") {
      const block = this.#blocks[wanted[0]];
      scroller.scrollTop = block ? scroller.scrollTop + block.getBoundingClientRect().top - wanted[1] : 0;
    } else if (wanted === HIT) {
      scroller.querySelector(HIT)?.scrollIntoView({ block: "center" });
    } else {
      const place = wanted ? findPlace(this.#text, wanted) : undefined;
      const tops = ["", "top", ...anchorsOf([byTestId<HTMLTextAreaElement>("title").value])];
      if (place) place.scrollIntoView();
      else if (tops.includes(comparable(percentDecoded(wanted.slice(1))))) scroller.scrollTop = 0;
    }
    this.#scrolledTo = scroller.scrollTop;
  }
}
