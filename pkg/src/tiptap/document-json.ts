/** Reads a document without an editor. */
import { type Extensions, getSchema, type JSONContent } from "@tiptap/core";
import type { Schema } from "@tiptap/pm/model";
import type * as Y from "yjs";
import { RemudaError } from "../common/error.js";
import { jsonOf } from "./json.js";
import { kindsOf } from "./kinds.js";
import { type Layout, layoutOf, runsIn } from "./layout.js";
import { DEFAULT_FIELD, openPage } from "./page.js";

/**
 * The content that an editor with these extensions shows, as Tiptap's JSON. It needs no DOM, and changes no content.
 * `field` is that of the editor, `default` by default.
 *
 * @throws `client/invalid-argument`, with the names, if the schema cannot be stored or lacks a node or mark of the document.
 */
export function documentJSON(
  doc: Y.Doc,
  extensions: Extensions,
  { field = DEFAULT_FIELD }: { field?: string } = {},
): JSONContent {
  if (!Array.isArray(extensions) || extensions.length === 0)
    throw RemudaError.client("client/invalid-argument", "pass the editor's extensions, such as `[StarterKit]`");
  const schema = getSchema(extensions);
  const layout = layoutOf(openPage(doc, field, kindsOf(schema)));
  const lacked = lackedTypes(layout, schema).map((name) => `\`${name}\``);
  if (lacked.length > 0)
    throw RemudaError.client("client/invalid-argument", `the document has ${lacked.join(", ")}. Pass their extensions`);
  return jsonOf(layout.root, schema);
}

function lackedTypes({ root, stored }: Layout, schema: Schema): string[] {
  const runs = runsIn(root).filter(({ text }) => text);
  const blocks = [...stored.nodes.values()].filter(({ parent, state }) => parent !== undefined && !state);
  const nodes = [...blocks, ...runs.flatMap(({ node }) => node ?? [])].flatMap(({ type }) => type ?? []);
  const marks = runs.flatMap((run) => Object.keys(run.marks).filter((name) => run.marks[name]));
  const lackedNodes = nodes.filter((name) => name !== "column" && !schema.nodes[name]);
  return [...new Set([...lackedNodes, ...marks.filter((name) => !schema.marks[name])])];
}
