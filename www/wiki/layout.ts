/** A page's stored text, as the editor's binding reads it. It needs no editor and no schema. */
import { type Layout, layoutOf as layoutOfPage, openPage, type Page } from "remuda/tiptap/internal";
import type * as Y from "yjs";
import { TEXT } from "./names.js";

/** The wiki's schema has the binding's standard blocks, so its editor shares this page. */
export const pageOf = (doc: Y.Doc): Page => openPage(doc, TEXT);
export const layoutOf = (doc: Y.Doc): Layout => layoutOfPage(pageOf(doc));
