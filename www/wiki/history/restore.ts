/** Changes the editor's text to that of an earlier version. */
import type { Editor, JSONContent } from "@tiptap/core";
import { patch, patchWords } from "../binding/patch.js";
import { RESTORE } from "../binding/steps.js";

export function restoreContent({ state: { tr }, schema, view }: Editor, json: JSONContent): void {
  const { content } = schema.nodeFromJSON(json);
  patch(tr, tr.doc.type.createChecked(null, content.size > 0 ? content : schema.node("paragraph")), patchWords);
  view.dispatch(tr.setMeta(RESTORE, true));
}
