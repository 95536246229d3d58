/** Writes a whole wiki as a zip of Markdown files. It runs in the page and in the backup command. */
import type { JSONContent } from "@tiptap/core";
import { yXmlFragmentToProsemirrorJSON } from "@tiptap/y-tiptap";
import { BlobWriter, Uint8ArrayReader, ZipWriter } from "@zip.js/zip.js/lib/zip-core-custom.js";
import { fromBase64 } from "lib0/buffer";
import type * as Y from "yjs";
import type { Catalog, Page } from "../catalog.js";
import { changeAddresses } from "../content/addresses.js";
import { writeMarkdown } from "../markdown/write.js";
import { COMMENTS, TEXT } from "../names.js";
import { parseAddress } from "../route.js";
import { imageExtension } from "./image-types.js";
import { FORMAT, MANIFEST, type Manifest, markdownHash, sha256 } from "./manifest.js";
import { fileName, folded, join, relativeAddress } from "./paths.js";

const FILES = "files";
const DATA_URL = /^data:([\w/+-]+);base64,/;

export interface ExportSource {
  catalog: Catalog;
  read(lane: string): Y.Doc;
}

export const contentOf = (doc: Y.Doc): JSONContent => yXmlFragmentToProsemirrorJSON(doc.getXmlFragment(TEXT));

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
): Promise<Blob> {
  const zip = new ZipWriter(new BlobWriter("application/zip"), { useWebWorkers: false });
  const add = (path: string, text: string) => zip.add(path, new Uint8ArrayReader(new TextEncoder().encode(text)));
  const pages = source.catalog.outline({ withArchived: true });
  const paths = assignPaths(pages);
  const manifest: Manifest = { format: FORMAT, version: 1, title, pages: [] };
  const images = new Set<string>();

  const link = (from: string, href: string): string => {
    const { prefix, anchor } = parseAddress(href) ?? {};
    const path = prefix && paths.get(pages.find(({ lane }) => lane.startsWith(prefix))?.lane ?? "");
    return path ? relativeAddress(from, `${path}.md`) + anchor : href;
  };
  const image = async (from: string, src: string): Promise<string> => {
    const [head = "", type = ""] = DATA_URL.exec(src) ?? [];
    const [extension, data] = [imageExtension(type), src.slice(head.length)];
    if (!extension || data.length % 4 !== 0 || !/^[A-Za-z\d+/]*={0,2}$/.test(data)) return src;
    const bytes = new Uint8Array(fromBase64(data));
    const path = `${FILES}/${(await sha256(bytes)).slice(0, 24)}.${extension}`;
    if (!images.has(path)) await zip.add(path, new Uint8ArrayReader(bytes), { level: 0 });
    images.add(path);
    return relativeAddress(from, path);
  };

  for (const { lane, title, isArchiveRoot, movedTo } of pages) {
    const [path, doc] = [`${paths.get(lane)}.md`, source.read(lane)];
    const content = contentOf(doc);
    await changeAddresses(content, { link: (href) => link(path, href), image: (src) => image(path, src) });
    const markdown = writeMarkdown(title, content);
    await add(path, markdown);
    const [comments, sha256] = [doc.getArray(COMMENTS).toJSON(), await markdownHash(markdown)];
    manifest.pages.push({ path, sha256, title, isArchived: isArchiveRoot, movedTo, comments, content });
    onProgress(manifest.pages.length, pages.length);
  }
  await add(MANIFEST, JSON.stringify(manifest));
  return zip.close();
}
