/** Imports Markdown files as pages and exports a page as a file. */
import { type Editor, getSchema } from "@tiptap/core";
import { prosemirrorJSONToYXmlFragment } from "@tiptap/y-tiptap";
import { save } from "../audit/save.js";
import { readMarkdownFile, toMarkdown } from "./content/markdown.js";
import { CONTENT } from "./content/schema.js";
import { TEXT } from "./names.js";
import { messageOf } from "./note.js";
import type { Workspace } from "./workspace.js";

/** Makes one top-level page of each readable file. Returns the pages' lanes and a message for each other file. */
export async function importPages(
  workspace: Workspace,
  files: readonly File[],
): Promise<{ lanes: string[]; errors: string[] }> {
  const schema = getSchema(CONTENT);
  // Everything is awaited before the first write. Each later wait would queue behind the saving of the pages before it.
  const results = await Promise.allSettled(
    files.map(async (file) => ({ ...(await readMarkdownFile(file)), ...(await workspace.newLane()), parent: null })),
  );
  const pages = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const errors = results.flatMap((result) => (result.status === "rejected" ? [messageOf(result.reason)] : []));
  workspace.catalog.addAll(pages);
  for (const { lane, content } of pages)
    prosemirrorJSONToYXmlFragment(schema, content, workspace.page(lane).doc.getXmlFragment(TEXT));
  return { lanes: pages.map(({ lane }) => lane), errors };
}

export function exportPage(title: string, editor: Editor): void {
  save(`${title}.md`, new Blob([toMarkdown(title, editor.getJSON())], { type: "text/markdown" }));
}
