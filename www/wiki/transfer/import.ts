/** Imports files, a folder or a zip as pages, with their tree, images and links. */
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import { toBase64 } from "lib0/buffer";
import * as Y from "yjs";
import type { Catalog } from "../catalog.js";
import { changeAddresses, isRelative } from "../content/addresses.js";
import { SCHEMA } from "../content/schema.js";
import { COMMENTS, TEXT } from "../names.js";
import { addressOf } from "../route.js";
import { type Draft, HIDDEN, MARKDOWN, type Reading, readDrafts } from "./drafts.js";
import { imageType } from "./image-types.js";
import { nameOf, withoutExtension } from "./paths.js";
import type { Report } from "./report.js";
import { listFiles, type SourceFile } from "./sources.js";
import { Targets } from "./targets.js";

/** Pages per change of the tree. Every change makes all members rebuild their tree. */
const BATCH = 50;
const MAX_IMAGE_BYTES = 30 << 20;

export interface ImportTarget {
  catalog: Catalog;
  newLane(): Promise<{ lane: string; room: string }>;
  page(lane: string): { doc: Y.Doc; whenStored(): Promise<void> };
}

export interface ImportOptions extends Reading {
  /** Returns the data URL to store for an image, which may be a smaller copy. */
  imageSource(file: File): Promise<string>;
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
  const { drafts, manifests } = await readDrafts(files, options);
  // Links need the lanes of pages that are added later.
  const places = new Map<Draft | null, { lane: string; room: string }>();
  for (const batch of batches(drafts)) {
    for (const [index, place] of (await Promise.all(batch.map(() => target.newLane()))).entries())
      places.set(batch[index] as Draft, place);
  }
  const placeOf = (draft: Draft) => places.get(draft) as { lane: string; room: string };
  const linker = new Linker(drafts, files, (draft) => addressOf(placeOf(draft)), options);
  let added = 0;
  for (const batch of batches(drafts)) {
    for (const draft of batch) await linker.link(draft);
    target.catalog.addAll(
      batch.map((draft) => ({ ...draft, ...placeOf(draft), parent: draft.parent && placeOf(draft.parent).lane })),
    );
    for (const draft of batch) fill(target.page(placeOf(draft).lane).doc, draft);
    if (added === 0) options.onFirstPage(placeOf(batch[0] as Draft).lane);
    await Promise.all(batch.map((draft) => target.page(placeOf(draft).lane).whenStored()));
    added += batch.length;
    options.onProgress("Adding", added, drafts.length);
  }
  reportUnused(
    files.filter((file) => !linker.usedImages.has(file) && !manifests.includes(file.path)),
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
    if (comments.length > 0) doc.getArray(COMMENTS).push(comments.map((comment) => new Y.Map(Object.entries(comment))));
  });
}

function reportUnused(files: SourceFile[], report: Report): void {
  for (const { path } of files) {
    const [hidden] = HIDDEN.exec(path) ?? [];
    if (hidden) report.note(hidden, "Skipped: it is hidden, or belongs to a tool.");
    else if (MARKDOWN.test(path) || report.failed.has(path)) continue;
    else if (imageType(path)) report.note(path, "Skipped: no page shows this image.");
    else report.fail(path, "Only Markdown files and their images can be imported");
  }
}

/** Points the relative links of a page at other pages, and stores its images in it. */
class Linker {
  readonly usedImages = new Set<SourceFile>();
  readonly #pages = new Targets<Draft>();
  readonly #images = new Targets<SourceFile>();
  readonly #hasFolders: boolean;

  constructor(
    drafts: Draft[],
    files: SourceFile[],
    private readonly addressOf: (draft: Draft) => string,
    private readonly options: ImportOptions,
  ) {
    for (const draft of drafts) this.#pages.add(draft.path, draft);
    for (const draft of drafts) this.#pages.add(withoutExtension(draft.path), draft);
    for (const draft of drafts) if (draft.folder) this.#pages.add(draft.folder, draft);
    for (const file of files) if (imageType(file.path)) this.#images.add(file.path, file);
    this.#hasFolders = files.some(({ path }) => path.includes("/"));
  }

  link(draft: Draft): Promise<void> {
    return changeAddresses(
      { content: draft.blocks },
      {
        link: (href) => (isRelative(href) ? this.#page(draft, href) : href),
        image: async (src) => (isRelative(src) ? this.#image(draft, src) : src),
      },
    );
  }

  #page({ path }: Draft, href: string): string {
    const target = this.#pages.find(path, href);
    if (target) return this.addressOf(target) + (/#.+/s.exec(href)?.[0] ?? "");
    this.options.report.note(path, `The link to ${href} leads nowhere: no imported page has that address.`);
    return href;
  }

  async #image({ path, isExported }: Draft, src: string): Promise<string> {
    const { report, imageSource } = this.options;
    const file = this.#images.find(path, src) ?? (this.#hasFolders ? undefined : this.#images.findByName(src));
    try {
      if (!file) throw new Error("It is not among the imported files, or is not in a format for the web.");
      this.usedImages.add(file);
      if (file.size > MAX_IMAGE_BYTES) throw new Error("It is larger than 30 MB.");
      const [bytes, type = ""] = [await file.read(), imageType(file.path)];
      if (isExported) return `data:${type};base64,${toBase64(bytes)}`;
      const stored = await imageSource(new File([bytes], nameOf(file.path), { type }));
      if (stored.length < (bytes.length * 4) / 3) report.note(path, `The image ${src} was scaled down to 300 KB.`);
      return stored;
    } catch (error) {
      report.note(path, `The image ${src} is missing. ${error instanceof Error ? error.message : error}`);
      return src;
    }
  }
}
