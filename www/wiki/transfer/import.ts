/** Imports files, a folder or a zip as pages, with their tree, images, attachments and links. */
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import type * as Y from "yjs";
import { SCHEMA } from "../content/schema.js";
import type { FileStore } from "../files/file-store.js";
import { imageType } from "../files/image-types.js";
import type { ImportedPage } from "../imported-pages.js";
import { TEXT } from "../names.js";
import { addressOf } from "../route.js";
import { importComments } from "./comments.js";
import { type Draft, type Reading, readDrafts } from "./drafts.js";
import { Linker } from "./linker.js";
import { isDatabase } from "./notion.js";
import { HIDDEN, MARKDOWN, PLAIN_TEXT } from "./paths.js";
import type { Report } from "./report.js";
import { listFiles, type SourceFile } from "./sources.js";

/** Pages per change of the tree. Every change makes all members rebuild their tree. */
const BATCH = 50;

export interface ImportTarget {
  files: Pick<FileStore, "add">;
  newLane(): Promise<{ lane: string; room: string }>;
  /** Resolves when the pages are stored on this device. */
  addPages(pages: ImportedPage[]): Promise<void>;
}

export interface ImportOptions extends Reading {
  /** Called as soon as the first page exists. */
  onFirstPage(lane: string): void;
}

/** Resolves to the number of pages, after all are stored on this device. A file that fails is reported and skipped. */
export async function importWiki(
  target: ImportTarget,
  chosen: readonly File[],
  options: ImportOptions,
): Promise<number> {
  const files = await listFiles(chosen, options.report);
  const { drafts, manifests, fileNames } = await readDrafts(files, options);
  // Links need the lanes of pages that are added later.
  const places = new Map<Draft | null, { lane: string; room: string }>();
  for (const batch of batches(drafts)) {
    for (const [index, place] of (await Promise.all(batch.map(() => target.newLane()))).entries())
      places.set(batch[index] as Draft, place);
  }
  const placeOf = (draft: Draft) => places.get(draft) as { lane: string; room: string };
  const linker = new Linker(drafts, files, {
    fileNames,
    store: target.files,
    report: options.report,
    addressOf: (draft) => addressOf(placeOf(draft)),
  });
  let added = 0;
  for (const batch of batches(drafts)) {
    for (const draft of batch) await linker.link(draft);
    await target.addPages(
      batch.map((draft) => ({
        ...draft,
        ...placeOf(draft),
        parent: draft.parent && placeOf(draft.parent).lane,
        isWritten: draft.blocks.length > 0,
        fill: (doc) => fill(doc, draft),
      })),
    );
    if (added === 0) options.onFirstPage(placeOf(batch[0] as Draft).lane);
    added += batch.length;
    options.onProgress("Adding", added, drafts.length);
  }
  const read = new Set([...manifests, ...drafts.map(({ path }) => path)]);
  reportUnused(
    files.filter((file) => !linker.stored.has(file) && !read.has(file.path)),
    [...linker.stored.keys()],
    options.report,
  );
  return added;
}

function* batches<T>(items: T[]): Generator<T[]> {
  for (let from = 0; from < items.length; from += BATCH) yield items.slice(from, from + BATCH);
}

function fill(doc: Y.Doc, { blocks, comments }: Draft): void {
  doc.transact(() => {
    prosemirrorToYXmlFragment(SCHEMA.nodeFromJSON({ type: "doc", content: blocks }), doc.getXmlFragment(TEXT));
    importComments(doc, comments);
  });
}

function reportUnused(files: SourceFile[], stored: SourceFile[], report: Report): void {
  const usedFolders = new Set(stored.map(({ path }) => HIDDEN.exec(path)?.[0]));
  for (const { path } of files) {
    const [hidden] = HIDDEN.exec(path) ?? [];
    const isMarkdown = MARKDOWN.test(path) && !PLAIN_TEXT.test(path);
    if (hidden && usedFolders.has(hidden)) report.note(hidden, "Skipped, except for the files that pages link to.");
    else if (hidden) report.note(hidden, "Skipped: it is hidden, or belongs to a tool.");
    else if (isMarkdown || isDatabase(path) || report.failed.has(path)) continue;
    else if (imageType(path)) report.note(path, "Skipped: no page shows this image.");
    else if (/ [0-9a-f]{32}\.html$/.test(path)) report.fail(path, "It is HTML", "In Notion, export as Markdown & CSV.");
    else report.fail(path, "It is not Markdown, and no page links to it");
  }
}
