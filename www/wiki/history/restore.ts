/** Changes the editor's text to that of an earlier version. */
import type { Editor, JSONContent } from "@tiptap/core";
import { patch, patchWords, RESTORE } from "remuda/tiptap/internal";

export function restoreContent({ state: { tr }, schema, view }: Editor, json: JSONContent): void {
  const { content } = schema.nodeFromJSON(json);
  patch(tr, tr.doc.type.createChecked(null, content.size > 0 ? content : schema.node("paragraph")), patchWords);
  view.dispatch(tr.setMeta(RESTORE, true));
}
