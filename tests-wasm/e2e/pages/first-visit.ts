/** Opens the pages of a small wiki as soon as the script runs. Only the benchmark builds the pages that use this. */
import * as Y from "yjs";

export interface Opened {
  doc: Y.Doc;
  whenSynced: Promise<unknown>;
  /** Resolves when the server has the document for a newcomer. */
  whenSaved(): Promise<unknown>;
  /** Resolves when the document is known to be complete. */
  whenComplete(): Promise<unknown>;
}

export const parameters = new URLSearchParams(location.search);

export interface FirstVisit {
  opened: Opened[];
  /** Milliseconds since the navigation began. They need a wiki whose pages have text. */
  firstPageMs: Promise<number>;
  firstSyncedMs: Promise<number>;
  completeMs(): Promise<number>;
}

/** The first page opens alone, and the others once it has text. With `write` in the address, all open at once. */
export function openPages(open: (room: string, doc: Y.Doc) => Opened): void {
  const [first = "", ...others] = Array.from({ length: Number(parameters.get("pages")) }, (_, at) => `page-${at}`);
  const opened = [open(first, new Y.Doc())];
  const whenShown = ({ doc }: Opened): Promise<number> =>
    new Promise((resolve) => doc.getText().observe(() => resolve(performance.now())));
  const firstPageMs = whenShown(opened[0] as Opened);
  const firstSyncedMs = (opened[0] as Opened).whenSynced.then(() => performance.now());
  const openOthers = (): Promise<unknown> => {
    opened.push(...others.map((room) => open(room, new Y.Doc())));
    return Promise.all(opened.slice(1).map(whenShown));
  };
  const shown = parameters.has("write") ? openOthers() : firstPageMs.then(openOthers);
  const complete = shown
    .then(() => Promise.all(opened.map((page) => page.whenComplete())))
    .then(() => performance.now());
  Object.assign(globalThis, {
    firstVisit: { opened, firstPageMs, firstSyncedMs, completeMs: () => complete } satisfies FirstVisit,
  });
}
