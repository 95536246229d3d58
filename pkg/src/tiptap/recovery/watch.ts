/** Repairs a page after each merge: hides strays, lets them follow a move, and reports the text that stays hidden. */
import type * as Y from "yjs";
import type { Page } from "../page.js";
import { followErasures, followMoves } from "./follow.js";
import { followFormats } from "./follow-formats.js";
import { followTables } from "./follow-tables.js";
import { hiddenPassages, type Passage } from "./passages.js";
import { hideStrays } from "./stranded.js";
import { recordTypist, writersOf } from "./typists.js";

/** A typist who is online moves their own text within this time. Two members would each make a copy. */
const TYPIST_MS = 1_200;

export interface Watcher {
  /** The name of this device's member. */
  member(): string;
  mayWrite(): boolean;
  /** Called after each change of the document, with the hidden text of all members. */
  onChecked(passages: Passage[]): void;
}

export interface Watch {
  /** Checks the page again, as after a change. */
  schedule(): void;
  stop(): void;
}

/** Keeps a page repaired until `stop` is called, or its document is destroyed. It needs no editor. */
export function watchHiddenText(page: Page, watcher: Watcher): Watch {
  const { doc } = page;
  const formatSources = [page.copies, page.formats, page.nodes];
  const erasureSources = [page.copies, page.erased];
  let isDue = false;
  let isStopped = false;
  let mayHaveErasures = true;
  let mayHaveStrays = true;
  let mayLackFormats = true;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const follow = (member?: string): void => {
    if (!watcher.mayWrite()) return;
    if (mayHaveStrays) hideStrays(page);
    mayHaveStrays = false;
    followTables(page);
    if (followMoves(page, member)) {
      timer ??= setTimeout(() => follow(), TYPIST_MS);
      return;
    }
    clearTimeout(timer);
    timer = undefined;
    if (mayHaveErasures) followErasures(page);
    mayHaveErasures = false;
    if (mayLackFormats) followFormats(page);
    mayLackFormats = false;
  };
  const note = (transaction: Y.Transaction): void => {
    const changed: ReadonlyMap<unknown, unknown> = transaction.changed;
    mayLackFormats ||= formatSources.some((type) => changed.has(type));
    mayHaveErasures ||= erasureSources.some((type) => changed.has(type));
    mayHaveStrays ||= writersOf(transaction).some((client) => client !== doc.clientID);
    // An undo or a redo can bring back a rival of a teammate's text.
    mayHaveStrays ||= changed.has(page.restored);
    if (transaction.origin === page && changed.size > 0) recordTypist(page, transaction, watcher.member());
  };
  const schedule = (): void => {
    if (isDue) return;
    isDue = true;
    queueMicrotask(() => {
      isDue = false;
      if (isStopped) return;
      follow(watcher.member());
      watcher.onChecked(hiddenPassages(page));
    });
  };
  const stop = (): void => {
    isStopped = true;
    clearTimeout(timer);
    doc.off("afterTransaction", note);
    doc.off("update", schedule);
    doc.off("destroy", stop);
  };
  doc.on("afterTransaction", note);
  doc.on("update", schedule);
  doc.on("destroy", stop);
  schedule();
  return { schedule, stop };
}
