/** Reads the Markdown files of an import, and arranges them as a tree of pages that do not exist yet. */
import type { JSONContent } from "@tiptap/core";
import { SCHEMA } from "../content/schema.js";
import { readMarkdownFile } from "../markdown/file.js";
import { codeBlock, paragraphs } from "../markdown/nodes.js";
import { isCode } from "../markdown/recognise.js";
import { Turn } from "../turn.js";
import { type Category, readCategories } from "./categories.js";
import { type ExportedComment, withoutPositions } from "./comments.js";
import { decodeAs, decodeUnicode, guessEncoding } from "./encoding.js";
import { LinkedFiles } from "./linked-files.js";
import { MANIFEST, type ManifestPage, markdownHash, parseManifest } from "./manifest.js";
import { childFolders, isDatabase, joinDatabases, readDatabase, shadowedDatabases, withoutId } from "./notion.js";
import { findOrigins, type Origin } from "./origins.js";
import {
  folded,
  folderOf,
  HIDDEN,
  join,
  MARKDOWN,
  nameOf,
  OTHER_MARKUP,
  PLAIN_TEXT,
  withoutExtension,
} from "./paths.js";
import type { Report } from "./report.js";
import type { SourceFile } from "./sources.js";

const MAX_PAGES = 10_000;
const MAX_FILE_BYTES = 5 << 20;
const MAX_TEXT_BYTES = 200 << 20;
const READ_AHEAD = 50;
const TURN_MS = 100;
/** The names of a folder's own page, best first. */
const INDEX_NAMES = ["index", "_index", "readme"];

export interface Draft {
  /** The file, or the folder for a page that only holds others. */
  path: string;
  /** The folder that this page stands for. */
  folder?: string;
  title: string;
  parent: Draft | null;
  rank: number;
  blocks: JSONContent[];
  comments: ExportedComment[];
  isArchived: boolean;
  movedTo: string | null;
  /** Whether it comes from this wiki's own export. */
  isExported: boolean;
  origin: Origin;
  aliases: string[];
  slug?: string | undefined;
  blockIds: ReadonlyMap<string, string>;
  /** The columns of a Notion database. */
  columns?: string[];
}

export interface Reading {
  report: Report;
  /** Resolves to an encoding, or to null to skip the file. */
  askEncoding(path: string, bytes: Uint8Array, guess: string): Promise<string | null>;
  onProgress(step: "Reading" | "Adding", done: number, all: number): void;
}

type Exported = ManifestPage & { rank: number };

const newDraft = (path: string, origin: Origin): Draft => ({
  path,
  origin,
  aliases: [],
  blockIds: new Map(),
  title: "",
  parent: null,
  rank: Infinity,
  blocks: [],
  comments: [],
  isArchived: false,
  movedTo: null,
  isExported: false,
});

interface Exports {
  /** The paths of the exports' `wiki.json` files, and of the files that describe a folder. */
  manifests: string[];
  /** The name of each exported image and attachment, by its folded path. */
  fileNames: Map<string, string>;
}

/** Returns each page before its children. */
export async function readDrafts(
  files: readonly SourceFile[],
  reading: Reading,
): Promise<Exports & { drafts: Draft[] }> {
  const visible = files.filter(({ path }) => !HIDDEN.test(path));
  const { manifests, fileNames, exported } = await readManifests(visible, reading.report);
  const originOf = await findOrigins(files, manifests.map(folderOf));
  const shadowed = shadowedDatabases(visible.map(({ path }) => path));
  const isPage = (path: string): boolean =>
    originOf(path).tool === "notion"
      ? !shadowed.has(path)
      : MARKDOWN.test(path) || (originOf(path).tool === "github" && OTHER_MARKUP.test(path));
  const texts = visible.filter(({ path }) => isPage(path) && !fileNames.has(folded(path)));
  const plain = texts.filter(({ path }) => PLAIN_TEXT.test(path));
  const markdown = texts.filter(({ path }) => !PLAIN_TEXT.test(path));
  const read = new Map<SourceFile, Draft>();
  let done = 0;
  const readPage = async (file: SourceFile, content: Promise<Uint8Array>): Promise<void> => {
    const { path } = file;
    try {
      const text = await decode(path, await content, reading);
      read.set(file, await toDraft(newDraft(path, originOf(path)), text, exported.get(folded(path)), reading.report));
    } catch (error) {
      reading.report.fail(path, error);
    }
    exported.delete(folded(path));
    reading.onProgress("Reading", ++done, texts.length);
  };
  requireWithinLimits(markdown);
  await readEach(markdown, readPage);
  const unlinked = withoutLinked(plain, [...read.values()], files);
  requireWithinLimits([...markdown, ...unlinked]);
  await readEach(unlinked, readPage);
  const drafts = texts.flatMap((file) => read.get(file) ?? []);
  for (const { path } of exported.values()) reading.report.fail(path, `${MANIFEST} lists it, but the file is missing`);
  const categories = await readCategories(visible, reading.report);
  const arranged = arrange(drafts, new Set(["", ...manifests.map(folderOf)]), originOf, categories);
  joinDatabases(arranged);
  return {
    drafts: arranged,
    manifests: [...manifests, ...Array.from(categories.values(), ({ path }) => path)],
    fileNames,
  };
}

function requireWithinLimits(pages: SourceFile[]): void {
  if (pages.length > MAX_PAGES)
    throw new Error(`These are ${pages.length} Markdown files, and one import takes ${MAX_PAGES}. Import fewer.`);
  if (pages.reduce((sum, { size }) => sum + (size > MAX_FILE_BYTES ? 0 : size), 0) > MAX_TEXT_BYTES)
    throw new Error("These files hold more than 200 MB of text. Import fewer.");
}

function withoutLinked(candidates: SourceFile[], drafts: Draft[], all: readonly SourceFile[]): SourceFile[] {
  if (candidates.length === 0) return [];
  const files = new LinkedFiles(all);
  const linked = new Set(drafts.flatMap((draft) => files.of(draft)));
  return candidates.filter((file) => !linked.has(file));
}

/** Reads a few files at a time, and hands them to `use` in order. */
async function readEach(
  files: SourceFile[],
  use: (file: SourceFile, content: Promise<Uint8Array>) => Promise<void>,
): Promise<void> {
  const turn = new Turn(TURN_MS);
  for (let from = 0; from < files.length; from += READ_AHEAD) {
    const batch = files.slice(from, from + READ_AHEAD).map((file) => ({ file, content: readBounded(file) }));
    await Promise.allSettled(batch.map(({ content }) => content));
    for (const { file, content } of batch) {
      await use(file, content);
      await turn.share();
    }
  }
}

async function readBounded(file: SourceFile): Promise<Uint8Array> {
  if (file.size > MAX_FILE_BYTES) throw new Error("It is larger than 5 MB. Split it into smaller files");
  return file.read();
}

async function readManifests(
  files: SourceFile[],
  report: Report,
): Promise<Exports & { exported: Map<string, Exported> }> {
  const [manifests, exported] = [[] as string[], new Map<string, Exported>()];
  const fileNames = new Map<string, string>();
  // An attachment can have the name of a manifest, and lies below the real one.
  const found = files.filter(({ path }) => nameOf(path) === MANIFEST).sort((a, b) => a.path.length - b.path.length);
  for (const { path, size, read } of found) {
    if (fileNames.has(folded(path))) continue;
    try {
      if (size > MAX_TEXT_BYTES) throw new Error("It is larger than 200 MB");
      const manifest = parseManifest(new TextDecoder().decode(await read()));
      if (manifest) manifests.push(path);
      for (const file of manifest?.files ?? []) fileNames.set(folded(join(folderOf(path), file.path)), file.name);
      for (const [rank, page] of manifest?.pages.entries() ?? [])
        exported.set(folded(join(folderOf(path), page.path)), { ...page, rank });
    } catch (error) {
      report.fail(path, error, "The pages come without their comments, order and archive state.");
    }
  }
  return { manifests, fileNames, exported };
}

async function decode(path: string, bytes: Uint8Array, { askEncoding, report }: Reading): Promise<string> {
  let text = decodeUnicode(bytes);
  if (text === null ? bytes.includes(0) : text.includes("\0")) throw new Error("It is not a text file");
  if (text !== null) return text;
  const guess = guessEncoding(bytes);
  const encoding = guess.isSure ? guess.encoding : await askEncoding(path, bytes, guess.encoding);
  if (!encoding) throw new Error("Its text encoding is unknown. Save it as UTF-8");
  text = decodeAs(encoding, bytes);
  report.note(path, `It is not UTF-8, and was read as ${encoding}.`);
  if (text === null) report.note(path, `Bytes that are not valid ${encoding} are shown as \ufffd.`);
  return text ?? new TextDecoder(encoding).decode(bytes);
}

async function toDraft(draft: Draft, text: string, exported: Exported | undefined, report: Report): Promise<Draft> {
  const { path, origin } = draft;
  if (exported) {
    const { rank, comments, isArchived, movedTo = null, title, sha256, content } = exported;
    Object.assign(draft, { rank, comments, isArchived: isArchived === true, movedTo, isExported: true });
    if (sha256 === (await markdownHash(text)) && fitsSchema(content))
      return { ...draft, title, blocks: content.content ?? [] };
    draft.comments = withoutPositions(comments);
    report.note(path, `It differs from ${MANIFEST}, so the page was made from the Markdown.`);
  }
  if (OTHER_MARKUP.test(path)) {
    report.note(path, "It is not Markdown, so the page shows its source.");
    return { ...draft, blocks: [codeBlock(text.replace(/\r\n?/g, "\n"), null)] };
  }
  const dialect = origin.tool === "export" ? undefined : origin.tool === "github" ? "markdown" : origin.tool;
  const { isGuessed } = origin;
  const isPlain = PLAIN_TEXT.test(path);
  if (isPlain && isCode(text)) return { ...draft, blocks: paragraphs(text) };
  const { notes, ...page } = isDatabase(path)
    ? readDatabase(path, text)
    : readMarkdownFile(text, { dialect, isGuessed, keepsLines: origin.keepsLines, keepsLiterals: isPlain });
  for (const note of notes) report.note(path, note);
  return { ...draft, ...page, ...(exported && { rank: exported.rank }) };
}

/** The title of a page whose text names none. */
function titleFromName(name: string, { tool }: Origin): string {
  if (tool === "github") return name.replaceAll("-", " ").replaceAll("\u2010", "-");
  return tool === "obsidian" || tool === "export" ? name : withoutId(name);
}

function fitsSchema(doc: JSONContent): boolean {
  try {
    if (doc.content?.length !== 0) SCHEMA.nodeFromJSON(doc).check();
    return doc.type === "doc";
  } catch {
    return false;
  }
}

const ancestorsOf = (path: string): string[] =>
  folderOf(path) ? [folderOf(path), ...ancestorsOf(folderOf(path))] : [];

/** A folder's page is the file of the same name beside it, or its index file, or else a new, empty page. */
function arrange(
  files: Draft[],
  roots: ReadonlySet<string>,
  originOf: (path: string) => Origin,
  categories: ReadonlyMap<string, Category>,
): Draft[] {
  const byStem = new Map(files.map((draft) => [folded(withoutExtension(draft.path)), draft]));
  const occupied = new Set(files.flatMap(({ path }) => ancestorsOf(folded(path))));
  for (const draft of files.filter(({ origin }) => origin.tool === "notion")) {
    const folder = childFolders(draft.path)
      .map(folded)
      .find((name) => occupied.has(name));
    if (folder && !byStem.has(folder)) byStem.set(folder, draft);
  }
  const folders = new Map<string, Draft>();
  const children = new Map<Draft | null, Set<Draft>>();
  const place = (draft: Draft, parent: Draft | null): void => {
    draft.parent = parent;
    children.set(parent, (children.get(parent) ?? new Set<Draft>()).add(draft));
  };
  const indexOf = (folder: string): Draft | undefined =>
    INDEX_NAMES.map((name) => byStem.get(folded(join(folder, name)))).find(Boolean);
  const pageOf = (folder: string): Draft | null => {
    if (roots.has(folder)) return folder ? pageOf(folderOf(folder)) : null;
    const known = folders.get(folder);
    if (known) return known;
    const [above, beside] = [pageOf(folderOf(folder)), byStem.get(folded(folder))];
    const page = beside ?? indexOf(folder) ?? newDraft(folder, originOf(folder));
    folders.set(folder, page);
    // The folder `a/index` has the page of the folder `a`.
    if (page === above) return page;
    page.folder = folder;
    const { label, position } = categories.get(folder) ?? {};
    page.rank = position ?? page.rank;
    page.title ||=
      label ||
      titleFromName(page.origin.tool === "notion" ? withoutExtension(nameOf(page.path)) : nameOf(folder), page.origin);
    place(page, above);
    return page;
  };
  const home = files.some(({ path }) => path.includes("/")) ? indexOf("") : undefined;
  if (home && !home.isExported) home.rank = -Infinity;
  for (const draft of files)
    if (draft.origin.tool === "github" && nameOf(draft.path) === "Home.md") draft.rank = -Infinity;
  for (const draft of files) {
    const parent = pageOf(folderOf(draft.path));
    if (parent !== draft) place(draft, parent);
  }
  for (const draft of files) draft.title ||= titleFromName(withoutExtension(nameOf(draft.path)), draft.origin);
  const below = (parent: Draft | null): Draft[] =>
    [...(children.get(parent) ?? [])]
      .sort((left, right) => Number(left.rank > right.rank) - Number(left.rank < right.rank))
      .flatMap((draft) => [draft, ...below(draft)]);
  return below(null);
}
