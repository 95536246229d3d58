/** A page's properties are a table at its start, with a name and a value in each row. They share the text's history and search. */
import type { Editor, JSONContent } from "@tiptap/core";

export const PROPERTIES = "properties";

export type Property = [name: string, value: JSONContent[]];

export const paragraphOf = (text: string): JSONContent => ({
  type: "paragraph",
  content: text
    .split("\n")
    .flatMap((line, index) => [
      ...(index > 0 ? [{ type: "hardBreak" }] : []),
      ...(line ? [{ type: "text", text: line }] : []),
    ]),
});

export const propertyTable = (properties: Property[]): JSONContent => ({
  type: "table",
  attrs: { kind: PROPERTIES },
  content: properties.map(([name, content]) => ({
    type: "tableRow",
    content: [
      { type: "tableHeader", content: [paragraphOf(name)] },
      { type: "tableCell", content },
    ],
  })),
});

export const isPropertyTable = (node: JSONContent | undefined): node is JSONContent => node?.attrs?.kind === PROPERTIES;

/** Adds an empty row to the page's properties, and puts the cursor in it. */
export function addProperty(editor: Editor): void {
  const [first, table] = [editor.state.doc.firstChild, propertyTable([["", [paragraphOf("")]]])];
  const at = first?.attrs.kind === PROPERTIES ? first.nodeSize - 1 : 0;
  const node = editor.schema.nodeFromJSON(table);
  editor.view.dispatch(editor.state.tr.insert(at, at > 0 ? node.content : node));
  editor.commands.focus(Math.max(at, 1) + 3);
}
