/**
 * A page names a file as `#file/ID/NAME`, in the source of an image or the target of a link.
 * The id is the SHA-256 of the content, so a page can name a file before it is uploaded.
 */
import type { JSONContent } from "@tiptap/core";
import { descendants, percentDecoded } from "../content/addresses.js";

export interface FileName {
  id: string;
  name: string;
}

export function fileAddress({ id, name }: FileName): string {
  // A lone surrogate cannot be encoded.
  return `#file/${id}/${encodeURIComponent(name.replace(/\p{Cs}/gu, "\ufffd"))}`;
}

export function parseFileAddress(address: unknown): FileName | null {
  const [, id, name = ""] = /^#file\/([0-9a-f]{64})\/(.+)$/s.exec(String(address)) ?? [];
  return id ? { id, name: percentDecoded(name) } : null;
}

/** The files that `content` shows or links to, each once. */
export function filesIn(content: JSONContent): FileName[] {
  const addresses = [...descendants(content)].flatMap(({ attrs, marks = [] }) => [
    attrs?.src,
    attrs?.href,
    ...marks.map((mark) => mark.attrs?.href),
  ]);
  return [...new Set(addresses)].flatMap((address) => parseFileAddress(address) ?? []);
}
