/** Shows how many pages of a branch have left their space. */
import { element, say } from "../../shared/dom.js";
import type { Workspace } from "../workspace.js";

export class MoveProgress {
  readonly #status = element("p", { role: "status", "data-testid": "move-status" });
  readonly #bar = element("progress", { "aria-label": "Moved pages", "data-testid": "move-progress", hidden: "" });
  readonly element = element("div", { class: "move-progress" }, this.#status, this.#bar);

  /** `isByServer` says whether the server carries the move out, and then erases the originals. */
  constructor(
    private readonly workspace: Workspace,
    private readonly lanes: string[],
    private readonly isByServer: boolean,
  ) {}

  say(text: string): void {
    say(this.#status, text);
  }

  begin(): void {
    this.workspace.tree.doc.on("update", this.#draw);
    this.#bar.hidden = false;
    this.#draw();
    this.#bar.scrollIntoView({ block: "nearest" });
  }

  /** Takes the outcome of each request to the server. */
  noteAnswer(isAnswered: boolean): void {
    if (isAnswered) this.#draw();
    else this.say("The wiki’s server does not answer. It finishes the move when it is back.");
  }

  end(): void {
    this.workspace.tree.doc.off("update", this.#draw);
    this.#bar.hidden = true;
    this.say("");
  }

  readonly #draw = (): void => {
    const { lanes, isByServer } = this;
    const { catalog } = this.workspace;
    const done = lanes.filter((lane) => catalog.page(lane)?.movedTo && !catalog.isMoving(lane)).length;
    const count = `Copied and verified: ${done} of ${lanes.length} ${lanes.length === 1 ? "page" : "pages"}.`;
    const rest = done === lanes.length ? "Erasing the originals…" : "The move continues if you close this.";
    this.say(isByServer ? `${count} ${rest}` : count);
    Object.assign(this.#bar, { max: lanes.length + Number(isByServer), value: done });
  };
}
