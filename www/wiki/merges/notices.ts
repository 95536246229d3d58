/** Tells a member about their displaced text, until they put it back or dismiss the note on any device. */
import type { Editor } from "@tiptap/core";
import type { RemudaProvider } from "remuda/yjs";
import type * as Y from "yjs";
import { byTestId, element } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { History, type Version } from "../history/versions.js";
import { showError, showNote } from "../note.js";
import { addressOf } from "../route.js";
import type { Workspace } from "../workspace.js";
import { archivedNotes, markOfflineEdits } from "./archived.js";
import { type Displaced, MEMBER_DIGITS } from "./displaced.js";
import { keepDisplaced } from "./keep.js";
import { putBack } from "./put-back.js";
import { discardStranded, showStranded } from "./stranded.js";
import { openUnsentPages } from "./unsent.js";

/** The keys of the displaced texts that need no note any more. */
const SETTLED = "settled";
const CAUSES: Record<Displaced["kind"], string> = {
  text: " was changed elsewhere while you wrote, and this text was removed.",
  title: " was renamed elsewhere at the same time, and your title was replaced.",
  comment: " has a comment of yours that was changed on another device, and this edit was removed.",
};

/** Deleted text comes back from a version. Stranded text is still in the page. */
interface Loss {
  displaced: Displaced;
  version?: Version;
}

export class MergeNotices {
  readonly #losses = new Map<string, Loss[]>();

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
    let stranded: Displaced | undefined;
    keepDisplaced(provider, {
      member: () => this.#member,
      mayWrite: () =>
        workspace.space.mayWrite && (provider === workspace.tree || !workspace.catalog.page(lane)?.movedTo),
      page: (lane) => workspace.page(lane),
      onError: showError,
      onStranded(text) {
        if (text?.text === stranded?.text) return;
        stranded = text;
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
      const open = [...newest.values()].filter(({ displaced }) => !settled.has(displaced.key));
      if (stranded) open.push({ displaced: stranded });
      release?.();
      release = open.length > 0 ? workspace.library.hold("note", lane) : undefined;
      if (open.length > 0) this.#losses.set(lane, open);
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
    const notes = present.flatMap(([lane, losses]) => losses.map((loss) => this.#note(lane, loss)));
    showNote(`merge ${space.id}`, ...notes, ...(closed.aborted ? [] : archivedNotes(this.workspace)));
  }

  #note(lane: string, loss: Loss): HTMLElement {
    const { kind, key, text } = loss.displaced;
    const { doc } = this.workspace.page(lane);
    const settle = async (): Promise<void> =>
      loss.version ? void doc.getMap(SETTLED).set(key, true) : discardStranded(doc, this.#member);
    const restore = async (): Promise<void> => {
      this.#putBack(lane, doc, loss);
      if (loss.version) await settle();
    };
    const { catalog, space } = this.workspace;
    // A reader cannot store the dismissal.
    const hide = async (): Promise<void> => {
      this.#losses.delete(lane);
      this.#draw();
    };
    return element(
      "span",
      { class: "displaced", "data-testid": "displaced" },
      element("a", { href: addressOf({ lane }) }, catalog.page(lane)?.title ?? "A page"),
      `${CAUSES[kind] ?? CAUSES.text} The page history keeps it. `,
      element("q", { tabindex: "0", dir: "auto" }, String(text).trim()),
      element(
        "span",
        { class: "buttons" },
        action("Put it back", { "data-testid": "put-back" }, restore),
        action("Dismiss", { class: "plain" }, () => (space.mayWrite ? settle() : hide())),
      ),
    );
  }

  #putBack(lane: string, doc: Y.Doc, loss: Loss): void {
    const { kind, text, spots = [] } = loss.displaced;
    const editor = this.open(lane);
    if (!editor?.isEditable) throw new Error("This page is read-only. Copy the text instead.");
    if (!loss.version) {
      // The text can replace a teammate's.
      new History(doc).save(editor.getJSON());
      showStranded(doc, this.#member);
    } else if (kind === "title") this.workspace.catalog.rename(lane, text);
    else if (kind === "comment") {
      const field = byTestId<HTMLTextAreaElement>("comment-text");
      field.value = [field.value, text].filter(Boolean).join("\n\n");
      field.dispatchEvent(new Event("input"));
      field.focus();
    } else {
      const { tr } = editor.state;
      putBack(tr, editor.schema.nodeFromJSON(new History(doc).content(loss.version)), spots);
      editor.view.focus();
      editor.view.dispatch(tr.scrollIntoView());
    }
  }
}
