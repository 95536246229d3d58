import { generateJSON } from "@tiptap/core";
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import * as Y from "yjs";
import { Catalog } from "../../wiki/catalog.js";
import { CONTENT, SCHEMA } from "../../wiki/content/schema.js";
import { TEXT } from "../../wiki/names.js";
import { LANE, Member } from "./member.js";

/** An `imported` page is stored as every earlier release stored its pages. */
export type Source = "imported" | "pasted";

export function storedPage(html: string, source: Source, title = "Plan"): Y.Doc {
  const doc = new Y.Doc();
  doc.clientID = 1;
  new Catalog(doc).add(LANE, title, null);
  if (source === "imported") {
    prosemirrorToYXmlFragment(SCHEMA.nodeFromJSON(generateJSON(html, CONTENT)), doc.getXmlFragment(TEXT));
    return doc;
  }
  const author = new Member("author", 2, doc).run((chain) => chain.setContent(html));
  author.editor.destroy();
  return author.doc;
}
