/** Turns a layout into the editor's JSON. */
import type { JSONContent } from "@tiptap/core";
import { SCHEMA } from "../content/schema.js";
import { type Box, KINDS, runsIn } from "./layout.js";
import type { Marks } from "./stored.js";

export function jsonOf(box: Box): JSONContent {
  const json: JSONContent = { type: box.type };
  for (const [name, spec] of Object.entries(SCHEMA.nodes[box.type]?.spec.attrs ?? {})) {
    const value = box.fields[`@${name}`] ?? spec.default ?? null;
    if (value !== null) json.attrs = { ...json.attrs, [name]: value };
  }
  const content = KINDS[box.type] === "text" ? inlineOf(box) : box.children.map(jsonOf);
  if (content.length > 0) json.content = content;
  return json;
}

function inlineOf(box: Box): JSONContent[] {
  const [content, isCode]: [JSONContent[], boolean] = [[], box.type === "codeBlock"];
  for (const run of runsIn(box).filter(({ text }) => text)) {
    const [last, text, marks] = [content.at(-1), run.node ? "\n" : run.text, isCode ? [] : marksOf(run.marks)];
    if (run.node && !isCode) content.push(structuredClone(run.node));
    else if (last?.text && JSON.stringify(last.marks ?? []) === JSON.stringify(marks)) last.text += text;
    else content.push({ type: "text", text, ...(marks.length > 0 && { marks }) });
  }
  return content;
}

const marksOf = (marks: Marks): NonNullable<JSONContent["marks"]> =>
  Object.keys(SCHEMA.marks).flatMap((type) => {
    const attrs = marks[type];
    return attrs ? { type, ...(Object.keys(attrs).length > 0 && { attrs: { ...attrs } }) } : [];
  });
