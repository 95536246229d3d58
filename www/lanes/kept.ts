/** The panel of the lies that this browser has caught. The client stores their evidence, so it survives a reload. */
import type { Failure } from "remuda";
import { explain } from "remuda/inspect";
import { byTestId, element, say } from "../shared/dom.js";
import { button } from "../shared/source-view.js";
import type { Action } from "./view.js";

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "medium" });

export class KeptEvidence {
  readonly #choice = byTestId<HTMLSelectElement>("kept-choice");
  /** Newest first. */
  #failures: Failure[] = [];
  #drawn: Failure | undefined;

  constructor(private readonly actionsOf: (failure: Failure) => Action[]) {}

  /**
   * Takes the result of `remuda.evidence()`, and selects the newest lie.
   * Each reload during a lie stores new evidence of it, so only the newest of each kind is listed.
   */
  set(failures: Failure[]): void {
    const newestFirst = [...failures].reverse();
    this.#failures = newestFirst.filter((failure) => failure === newestFirst.find(({ code }) => code === failure.code));
    const labels = this.#failures.map(({ atMs, code }) => `${TIME.format(atMs)}, ${code}`);
    this.#choice.replaceChildren(...labels.map((label) => element("option", {}, label)));
  }

  /** With `isCovered`, the page shows a current lie with the same buttons, and the panel gives way. */
  draw(isCovered: boolean): void {
    const failure = isCovered ? undefined : this.#failures[this.#choice.selectedIndex];
    byTestId("kept").hidden = !failure;
    if (failure === this.#drawn) return;
    this.#drawn = failure;
    say(byTestId("kept-meaning"), failure ? explain(failure.code, failure.meaning) : "");
    const actions = failure ? this.actionsOf(failure) : [];
    byTestId("kept-actions").replaceChildren(...actions.map(({ id, text, act }) => button(text, act, id)));
  }
}
