/** Turns a layout into the editor's JSON. */
import type { JSONContent } from "@tiptap/core";
import type { NodeType, Schema } from "@tiptap/pm/model";
import { type Box, runsIn } from "./layout.js";
import { type Marks, OBJECT, ROOT, type Run } from "./stored.js";

type MarkJson = NonNullable<JSONContent["marks"]>[number];

/** `box` is from a page with the kinds of this schema. */
export function jsonOf(box: Box, schema: Schema): JSONContent {
  const type = box.id === ROOT ? schema.topNodeType : (schema.nodes[box.type] ?? (schema.nodes.tableCell as NodeType));
  const json: JSONContent = { type: type.name };
  for (const [name, spec] of Object.entries(type.spec.attrs ?? {})) {
    const value = box.fields[`@${name}`] ?? spec.default ?? null;
    if (value !== null) json.attrs = { ...json.attrs, [name]: value };
  }
  const content = box.kind === "text" ? inlineOf(box, type) : box.children.map((child) => jsonOf(child, schema));
  if (content.length > 0) json.content = content;
  return json;
}

function inlineOf(box: Box, block: NodeType): JSONContent[] {
  const content: JSONContent[] = [];
  for (const run of runsIn(box).filter(({ text }) => text)) {
    const type = block.schema.nodes[String(run.node?.type)];
    if (run.node && type && !type.isText && block.contentMatch.matchType(type)) {
      content.push(structuredClone(run.node));
      continue;
    }
    const [last, text, marks] = [content.at(-1), textOf(run), marksOf(run.marks, block)];
    if (last?.text && JSON.stringify(last.marks ?? []) === JSON.stringify(marks)) last.text += text;
    else content.push({ type: "text", text, ...(marks.length > 0 && { marks }) });
  }
  return content;
}

/** An inline node that its block or the schema does not allow shows as one character. */
function textOf({ text, node }: Run): string {
  if (!node) return text;
  return node.type === "hardBreak" ? "\n" : OBJECT;
}

/** A merge can give a text two marks that exclude each other, as code and bold do. Only one of them shows. */
function marksOf(marks: Marks, block: NodeType): MarkJson[] {
  const types = Object.values(block.schema.marks).filter((type) => marks[type.name] && block.allowsMarkType(type));
  return types.flatMap((type, at): MarkJson | never[] => {
    const isExcluded = types.some((other, rank) => other.excludes(type) && (rank < at || !type.excludes(other)));
    const attrs = { ...marks[type.name] };
    return isExcluded ? [] : { type: type.name, ...(Object.keys(attrs).length > 0 && { attrs }) };
  });
}
