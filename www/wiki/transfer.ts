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
  const lanes: string[] = [];
  const errors: string[] = [];
  for (const file of files) {
    try {
      const { title, content } = await readMarkdownFile(file);
      const lane = await workspace.addPage(title, null);
      prosemirrorJSONToYXmlFragment(schema, content, workspace.page(lane).doc.getXmlFragment(TEXT));
      lanes.push(lane);
    } catch (error) {
      errors.push(messageOf(error));
    }
  }
  return { lanes, errors };
}

export function exportPage(title: string, editor: Editor): void {
  save(`${title}.md`, new Blob([toMarkdown(title, editor.getJSON())], { type: "text/markdown" }));
}
