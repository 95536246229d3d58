/** The forms of a page's comments: one for a new thread, and one for each unsent edit or reply. */
import * as Y from "yjs";
import { showError } from "../note.js";
import type { CommentDrafts, Draft, Quoted } from "./drafts.js";
import { CommentForm } from "./form.js";
import { commentsOf, type Fields } from "./threads.js";

type Kind = "edit" | "reply";

export interface FormsParts {
  doc: Y.Doc;
  drafts: CommentDrafts;
  lane: string;
  selection(): Quoted;
  startThread(draft: Draft): void;
  /** Called when a form may have opened or closed. */
  onChange(): void;
  signal: AbortSignal;
}

export class Forms {
  readonly newThread: CommentForm;
  /** By the key of their draft. They outlast a redraw. */
  readonly #open = new Map<string, CommentForm>();

  constructor(private readonly parts: FormsParts) {
    const { drafts, lane, selection, startThread, onChange, signal } = parts;
    this.newThread = new CommentForm({ kind: "new", drafts, key: lane, selection, send: startThread });
    const followOtherTab = ({ key }: StorageEvent): void => {
      if (!key?.startsWith(drafts.prefix + lane)) return;
      for (const form of [this.newThread, ...this.#open.values()]) form.load();
      onChange();
    };
    addEventListener("storage", followOtherTab, { signal });
  }

  /** Starts a draft. `of` returns its form from then on. */
  begin(kind: Kind, comment: Fields, text: string): void {
    try {
      this.parts.drafts.set(this.#key(kind, comment), { text, quote: "" });
    } catch (error) {
      showError(error);
    }
    this.parts.onChange();
    this.#open.get(this.#key(kind, comment))?.field.focus();
  }

  hasDraft(comment: Fields): boolean {
    return (["edit", "reply"] as const).some((kind) => this.parts.drafts.get(this.#key(kind, comment)));
  }

  /** Undefined unless the comment has a draft of that kind. */
  of(kind: Kind, comment: Fields, send: (text: string) => void): CommentForm | undefined {
    const { drafts, onChange } = this.parts;
    const key = this.#key(kind, comment);
    if (!drafts.get(key)) this.#open.delete(key);
    else if (!this.#open.has(key))
      this.#open.set(key, new CommentForm({ kind, drafts, key, send: ({ text }) => send(text), onClose: onChange }));
    return this.#open.get(key);
  }

  /** A comment can be deleted on another device while it is edited or answered here. That draft then starts a thread. */
  rescueDrafts(): void {
    const { doc, drafts, lane } = this.parts;
    const present = new Set(commentsOf(doc).map((comment) => this.#key("edit", comment)));
    for (const key of drafts.keys(`${lane} `)) {
      const [client, clock, reply] = key.slice(lane.length + 1).split(".");
      // Until the page has loaded, a missing comment is not a deleted one.
      const hasArrived = Y.getState(doc.store, Number(client)) > Number(clock);
      if (!hasArrived || present.has(`${lane} ${client}.${clock}`)) continue;
      const text = drafts.get(key)?.text;
      if (text) this.newThread.append(text);
      drafts.set(key, null);
      const deleted = `The comment that you were ${reply ? "answering" : "editing"} was deleted.`;
      if (text) showError(`${deleted} Your text is in the box for a new comment.`);
    }
  }

  #key(kind: Kind, { _item: item }: Fields): string {
    return `${this.parts.lane} ${item?.id.client}.${item?.id.clock}${kind === "reply" ? ".reply" : ""}`;
  }
}
