/** Tells a member about their displaced text, until they put it back or dismiss the note on any device. */
import type { Editor } from "@tiptap/core";
import { discardPassages, type Passage, showPassages } from "remuda/tiptap/internal";
import type { RemudaProvider } from "remuda/yjs";
import { byTestId, element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { History, type Version } from "../history/versions.js";
import { pageOf } from "../layout.js";
import { showError, showNote } from "../note.js";
import { addressOf } from "../route.js";
import type { Workspace } from "../workspace.js";
import { archivedNotes, markOfflineEdits } from "./archived.js";
import { type Displaced, MEMBER_DIGITS } from "./displaced.js";
import { keepDisplaced } from "./keep.js";
import { putBack } from "./put-back.js";
import { openUnsentPages } from "./unsent.js";

/** The keys of the displaced texts that need no note any more. */
const SETTLED = "settled";
const CAUSES: Record<Displaced["kind"], string> = {
  text: " was changed elsewhere while you wrote, and this text was removed.",
  title: " was renamed elsewhere at the same time, and your title was replaced.",
  comment: " has a comment of yours that was changed on another device, and this edit was removed.",
};

/** Text that a merge has deleted. It comes back from a version. */
interface Loss {
  displaced: Displaced;
  version: Version;
}

interface Losses {
  deleted: Loss[];
  /** The passages that are still in the page, but hidden. */
  hidden: Passage[];
}

/** One quote of a note, and what its two buttons do. */
interface Choice {
  text: string;
  putBack(): void;
  dismiss(): void;
}

export class MergeNotices {
  readonly #losses = new Map<string, Losses>();

  /** `open` shows a page and returns its editor. */
  constructor(
    private readonly workspace: Workspace,
    private readonly open: (lane: string) => Editor | null,
  ) {
    workspace.library.follow((lane, provider) => this.#follow(lane, provider));
    workspace.catalog.watch(() => this.#draw());
    workspace.closed.addEventListener("abort", () => this.#draw());
    openUnsentPages(workspace);
    markOfflineEdits(workspace);
  }

  get #member(): string {
    return this.workspace.membership.me.holderKey.slice(0, MEMBER_DIGITS);
  }

  #follow(lane: string, provider: RemudaProvider): void {
    const { workspace } = this;
    let release: (() => void) | undefined;
    let hidden: Passage[] = [];
    keepDisplaced(provider, {
      member: () => this.#member,
      mayWrite: () =>
        workspace.space.mayWrite && (provider === workspace.tree || !workspace.catalog.page(lane)?.movedTo),
      page: (lane) => workspace.page(lane),
      onError: showError,
      onStranded(passages) {
        if (JSON.stringify(passages) === JSON.stringify(hidden)) return;
        hidden = passages;
        read();
      },
    });
    const [history, settled] = [new History(provider.doc), provider.doc.getMap(SETTLED)];
    const read = (): void => {
      const own = history.versions.flatMap((version): Loss[] => {
        const { displaced } = version;
        return displaced?.by === this.#member && !displaced.isStranded ? [{ displaced, version }] : [];
      });
      // Two devices can store the same loss, and only the newest title matters.
      const name = ({ displaced: { kind, key } }: Loss): string => (kind === "title" ? kind : key);
      const newest = new Map(own.reverse().map((loss) => [name(loss), loss]));
      const deleted = [...newest.values()].filter(({ displaced }) => !settled.has(displaced.key));
      const hasNote = deleted.length + hidden.length > 0;
      release?.();
      release = hasNote ? workspace.library.hold("note", lane) : undefined;
      if (hasNote) this.#losses.set(lane, { deleted, hidden });
      else if (!this.#losses.delete(lane)) return;
      this.#draw();
    };
    history.watch(read);
    settled.observe(read);
  }

  #draw(): void {
    const { catalog, space, closed } = this.workspace;
    // The copy of a moved page has the same notes.
    const present = [...this.#losses].filter(([lane]) => !closed.aborted && !catalog.page(lane)?.hasLeft);
    const notes = present.flatMap(([lane, { deleted, hidden }]) => [
      ...deleted.map((loss) => this.#deletedNote(lane, loss)),
      ...(hidden.length > 0 ? [this.#hiddenNote(lane, hidden)] : []),
    ]);
    showNote(`merge ${space.id}`, ...notes, ...(closed.aborted ? [] : archivedNotes(this.workspace)));
  }

  #deletedNote(lane: string, loss: Loss): HTMLElement {
    const { kind, key, text } = loss.displaced;
    const dismiss = (): void => void this.workspace.page(lane).doc.getMap(SETTLED).set(key, true);
    const putBack = (): void => {
      this.#putBack(lane, loss);
      dismiss();
    };
    return this.#note(lane, CAUSES[kind] ?? CAUSES.text, [{ text: String(text), putBack, dismiss }]);
  }

  #hiddenNote(lane: string, passages: Passage[]): HTMLElement {
    const choices = passages.map(({ text }, at): Choice => {
      // A note stays on screen while its words are the same, also if a move has given its passages other keys.
      const isChosen = ({ key }: Passage): boolean => key === this.#losses.get(lane)?.hidden[at]?.key;
      const putBack = (): void => {
        const editor = this.#edit(lane);
        const { doc } = this.workspace.page(lane);
        // The text can replace a teammate's.
        new History(doc).save(editor.getJSON());
        showPassages(pageOf(doc), isChosen);
      };
      return { text, putBack, dismiss: () => discardPassages(pageOf(this.workspace.page(lane).doc), isChosen) };
    });
    return this.#note(lane, CAUSES.text, choices);
  }

  #note(lane: string, cause: string, choices: Choice[]): HTMLElement {
    const { catalog, space } = this.workspace;
    // A reader cannot store the dismissal.
    const hide = (): void => {
      this.#losses.delete(lane);
      this.#draw();
    };
    const rows = choices.flatMap(({ text, putBack, dismiss }) => [
      element("q", { tabindex: "0", dir: "auto" }, text.trim()),
      element(
        "span",
        { class: "buttons" },
        action("Put it back", { "data-testid": "put-back" }, async () => putBack()),
        action("Dismiss", { class: "plain" }, async () => (space.mayWrite ? dismiss() : hide())),
      ),
    ]);
    return element(
      "span",
      { class: "displaced", "data-testid": "displaced" },
      element("a", { href: addressOf({ lane }) }, catalog.page(lane)?.title ?? "A page"),
      `${cause} The page history keeps it. `,
      ...rows,
    );
  }

  /** Shows the page, and returns its editor. */
  #edit(lane: string): Editor {
    const editor = this.open(lane);
    if (!editor?.isEditable) throw new Error("This page is read-only. Copy the text instead.");
    return editor;
  }

  #putBack(lane: string, loss: Loss): void {
    const { kind, text, spots = [] } = loss.displaced;
    const editor = this.#edit(lane);
    if (kind === "title") this.workspace.catalog.rename(lane, text);
    else if (kind === "comment") {
      const field = byTestId<HTMLTextAreaElement>("comment-text");
      field.value = [field.value, text].filter(Boolean).join("\n\n");
      field.dispatchEvent(new Event("input"));
      field.focus();
    } else {
      const { tr } = editor.state;
      const history = new History(this.workspace.page(lane).doc);
      putBack(tr, editor.schema.nodeFromJSON(history.content(loss.version)), spots);
      editor.view.focus();
      editor.view.dispatch(tr.scrollIntoView());
    }
  }
}
