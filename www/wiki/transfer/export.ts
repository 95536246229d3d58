/** Writes a whole wiki as a zip of Markdown files. It runs in the page and in the backup command. */
import { BlobReader, BlobWriter, Uint8ArrayReader, ZipWriter } from "@zip.js/zip.js/lib/zip-core-custom.js";
import type * as Y from "yjs";
import { sha256 } from "../bytes.js";
import { type Catalog, hasPrefix, type Page } from "../catalog.js";
import { changeAddresses } from "../content/addresses.js";
import { type FileName, parseFileAddress } from "../files/address.js";
import { fromDataUrl } from "../files/data-url.js";
import { writeMarkdown } from "../markdown/write.js";
import { parseAddress } from "../route.js";
import { contentOf } from "../text.js";
import { exportComments } from "./comments.js";
import { FORMAT, MANIFEST, type Manifest, markdownHash } from "./manifest.js";
import { fileName, folded, join, relativeAddress, safeFileName } from "./paths.js";

const FILES = "files";
const ID_DIGITS = 16;

export interface ExportSource {
  catalog: Pick<Catalog, "outline">;
  files: { read(id: string): Promise<Blob> };
  read(lane: string): Y.Doc | Promise<Y.Doc>;
}

export interface Export {
  zip: Blob;
  /** The files that could not be read. The pages keep their addresses. */
  missing: { label: string; error: Error }[];
}

/** Maps each lane to its path without an extension. A page's children are in the folder of that name. */
function assignPaths(pages: Page[]): Map<string | null, string> {
  const paths = new Map<string | null, string>();
  const taken = new Set([FILES, MANIFEST]);
  for (const { lane, parent, title } of pages) {
    const wanted = join(paths.get(parent) ?? "", fileName(title));
    let path = wanted;
    for (let copy = 2; taken.has(folded(path)) || taken.has(folded(`${path}.md`)); copy++) path = `${wanted} ${copy}`;
    taken.add(folded(path)).add(folded(`${path}.md`));
    paths.set(lane, path);
  }
  return paths;
}

/** Archived pages are included. `onProgress` is called after each page. */
export async function exportWiki(
  source: ExportSource,
  title: string,
  onProgress: (done: number, all: number) => void = () => undefined,
): Promise<Export> {
  const zip = new ZipWriter(new BlobWriter("application/zip"), { useWebWorkers: false });
  const add = (path: string, text: string) => zip.add(path, new Uint8ArrayReader(new TextEncoder().encode(text)));
  const pages = source.catalog.outline({ withArchived: true });
  const paths = assignPaths(pages);
  const manifest: Required<Manifest> = { format: FORMAT, version: 1, title, pages: [], files: [] };
  const missing: Export["missing"] = [];
  /** By id and name. Null for a file that is missing. */
  const written = new Map<string, string | null>();
  const taken = new Set<string>();

  const write = async (from: string, { id, name }: FileName, read: () => Promise<Blob>): Promise<string | null> => {
    const [content] = await Promise.allSettled([read()]);
    if (content.status === "rejected") {
      missing.push({ label: `${name} in ${from}`, error: content.reason });
      return null;
    }
    const at = (copy: number): string =>
      `${FILES}/${id.slice(0, ID_DIGITS)}${copy > 1 ? `-${copy}` : ""}/${safeFileName(name)}`;
    let copy = 1;
    while (taken.has(folded(at(copy)))) copy++;
    taken.add(folded(at(copy)));
    await zip.add(at(copy), new BlobReader(content.value), { level: 0 });
    manifest.files.push({ path: at(copy), name });
    return at(copy);
  };
  const stored = async (
    from: string,
    file: FileName,
    read = () => source.files.read(file.id),
  ): Promise<string | null> => {
    const key = `${file.id}/${file.name}`;
    if (!written.has(key)) written.set(key, await write(from, file, read));
    const path = written.get(key);
    return path ? relativeAddress(from, path) : null;
  };
  const link = async (from: string, href: string): Promise<string> => {
    const file = parseFileAddress(href);
    if (file) return (await stored(from, file)) ?? href;
    const { prefix, anchor } = parseAddress(href) ?? {};
    const path = prefix && paths.get(pages.find((page) => hasPrefix(page, prefix))?.lane ?? "");
    return path ? relativeAddress(from, `${path}.md`) + anchor : href;
  };
  const image = async (from: string, src: string): Promise<string> => {
    // Pages of earlier releases hold their images.
    const inline = fromDataUrl(src);
    const file = inline ? { id: await sha256(inline.bytes), name: `image.${inline.extension}` } : parseFileAddress(src);
    return (file && (await stored(from, file, inline ? async () => new Blob([inline.bytes]) : undefined))) ?? src;
  };

  for (const { lane, title, isArchiveRoot, movedTo } of pages) {
    const [path, doc] = [`${paths.get(lane)}.md`, await source.read(lane)];
    const content = contentOf(doc);
    const comments = exportComments(doc);
    await changeAddresses(content, { link: (href) => link(path, href), image: (src) => image(path, src) });
    const markdown = writeMarkdown(title, content);
    await add(path, markdown);
    const sha256 = await markdownHash(markdown);
    manifest.pages.push({ path, sha256, title, isArchived: isArchiveRoot, movedTo, comments, content });
    onProgress(manifest.pages.length, pages.length);
  }
  await add(MANIFEST, JSON.stringify(manifest));
  return { zip: await zip.close(), missing };
}
