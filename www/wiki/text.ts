import type { JSONContent } from "@tiptap/core";
import { yXmlFragmentToProsemirrorJSON } from "@tiptap/y-tiptap";
import type * as Y from "yjs";
import { TEXT } from "./names.js";

/** The text of a page's document. */
export const contentOf = (doc: Y.Doc): JSONContent => yXmlFragmentToProsemirrorJSON(doc.getXmlFragment(TEXT));
