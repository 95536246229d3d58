import { type Extensions, generateJSON, getSchema } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import * as Y from "yjs";
import { documentJSON } from "../../src/tiptap.js";
import { CONTENT, Member, withContent } from "./member.js";

/** An `imported` page is stored as the stock binding stores it. */
export type Source = "imported" | "pasted";

function linesOf(node: Node): string[] {
  const { type, attrs, children } = node;
  if (node.isTextblock) {
    const words = children.map(({ text = "", marks }) => (marks.length > 0 ? `**${text}**` : text));
    const line = `${"#".repeat(attrs.level ?? 0)} ${words.join("")}`.trim();
    return line ? [line] : [];
  }
  if (type.name === "tableRow") return [`|${children.map((cell) => linesOf(cell).join(" ")).join("|")}|`];
  if (!type.name.endsWith("List")) return children.flatMap(linesOf);
  return children.flatMap((item, at) => {
    const bullet = type.name === "orderedList" ? `${at + 1}. ` : "- ";
    const box = type.name === "taskList" ? `[${item.attrs.checked ? "x" : " "}] ` : "";
    const [first = "", ...rest] = linesOf(item);
    return [`${bullet}${box}${first}`.trim(), ...rest.map((line) => " ".repeat(bullet.length) + line)];
  });
}

/** The stored page as Markdown on one line. Every mark shows as bold. */
export const shown = ({ doc, editor }: Member): string =>
  linesOf(editor.schema.nodeFromJSON(documentJSON(doc, CONTENT))).join(" / ");

export function storedPage(html: string, source: Source, content: Extensions = CONTENT): Y.Doc {
  const doc = new Y.Doc();
  doc.clientID = 1;
  if (source === "imported") {
    prosemirrorToYXmlFragment(
      getSchema(content).nodeFromJSON(generateJSON(html, content)),
      doc.getXmlFragment("default"),
    );
    return doc;
  }
  const author = new Member("author", 2, doc, withContent(content)).run((chain) => chain.setContent(html));
  author.editor.destroy();
  return author.doc;
}
