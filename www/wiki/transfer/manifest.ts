/** `wiki.json` in an export: everything about the pages that Markdown cannot hold. */
import type { JSONContent } from "@tiptap/core";
import { sha256 } from "../bytes.js";
import { areTuples } from "../comments/quotes.js";
import type { ExportedComment } from "./comments.js";

export const MANIFEST = "wiki.json";
export const FORMAT = "remuda-wiki";

export interface ManifestPage {
  /** The page's Markdown file. */
  path: string;
  /** Of that file as exported. If the file was edited since, it replaces `title` and `content`. */
  sha256: string;
  title: string;
  isArchived: boolean;
  movedTo: string | null;
  comments: ExportedComment[];
  content: JSONContent;
}

export interface Manifest {
  format: typeof FORMAT;
  version: 1;
  title: string;
  /** In the order of the tree. */
  pages: ManifestPage[];
  /** The images and attachments, with the names that they have in the wiki. None of them is a page. */
  files?: { path: string; name: string }[];
}

/** Git and editors may change line ends, which is not an edit. */
export const markdownHash = (markdown: string): Promise<string> =>
  sha256(new TextEncoder().encode(markdown.replace(/\r\n?/g, "\n")));

const isText = (...values: unknown[]): boolean => values.every((value) => typeof value === "string");

const isComment = (comment: ExportedComment | null): boolean =>
  isText(comment?.by, comment?.name, comment?.text, comment?.quote ?? "", comment?.replyTo ?? "") &&
  areTuples(comment?.spans ?? [], 2) &&
  typeof comment?.atMs === "number" &&
  !Number.isNaN(new Date(comment.atMs).getTime());

const isPage = (page: ManifestPage | null): boolean =>
  isText(page?.path, page?.sha256, page?.title, page?.movedTo ?? "") &&
  Array.isArray(page?.comments) &&
  page.comments.every(isComment);

/** Null for another program's file of the same name. Throws if the manifest is damaged or too new. */
export function parseManifest(text: string): Manifest | null {
  if (!text.includes(`"${FORMAT}"`)) return null;
  const manifest: Manifest = JSON.parse(text);
  if (manifest.format !== FORMAT) return null;
  if (manifest.version !== 1) throw new Error(`It has version ${manifest.version}, and this wiki reads version 1`);
  if (!Array.isArray(manifest.pages) || !manifest.pages.every(isPage)) throw new Error("Its list of pages is damaged");
  const { files = [] } = manifest;
  if (!Array.isArray(files) || !files.every((file) => isText(file?.path, file?.name)))
    throw new Error("Its list of files is damaged");
  return manifest;
}
