import { generateJSON } from "@tiptap/core";
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import * as Y from "yjs";
import type { Source } from "../../../pkg/test/tiptap/pages.js";
import { Catalog } from "../../wiki/catalog.js";
import { CONTENT, SCHEMA } from "../../wiki/content/schema.js";
import { writeMarkdown } from "../../wiki/markdown/write.js";
import { TEXT } from "../../wiki/names.js";
import { contentOf } from "../../wiki/text.js";
import { LANE, Member } from "./member.js";

/** Markdown on one line. */
export const shown = ({ doc }: { doc: Y.Doc }): string =>
  writeMarkdown("T", contentOf(doc))
    .slice(4)
    .replace(/^[|\- ]+-[|\- ]+$/gm, "")
    .replace(/ *\| */g, "|")
    .replaceAll("&#x20;", "")
    .trim()
    .replace(/\n+/g, " / ");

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
