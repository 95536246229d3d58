import type { JSONContent } from "@tiptap/core";
import { blocksIn, jsonOf } from "remuda/tiptap/internal";
import type * as Y from "yjs";
import { SCHEMA } from "./content/schema.js";
import { layoutOf } from "./layout.js";

/** The text of a page's document. A page in which nobody has written has no block. */
export function contentOf(doc: Y.Doc): JSONContent {
  const { root } = layoutOf(doc);
  return blocksIn(root)[0]?.segments.length ? jsonOf(root, SCHEMA) : { type: "doc", content: [] };
}
