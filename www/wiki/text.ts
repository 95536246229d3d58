import type { JSONContent } from "@tiptap/core";
import type * as Y from "yjs";
import { jsonOf } from "./binding/json.js";
import { blocksIn, layoutOf } from "./binding/layout.js";

/** The text of a page's document. A page in which nobody has written has no block. */
export function contentOf(doc: Y.Doc): JSONContent {
  const { root } = layoutOf(doc);
  return blocksIn(root)[0]?.segments.length ? jsonOf(root) : { type: "doc", content: [] };
}
