/** Lists a page's versions, previews one, and restores it. */
import type { Editor } from "@tiptap/core";
import { DOMSerializer } from "@tiptap/pm/model";
import { element } from "../shared/dom.js";
import { openDialog, submitForm } from "./dialog.js";
import type { History, Version } from "./history.js";

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

const label = ({ atMs, authors }: Version): string =>
  atMs === null ? "Earlier text" : `${TIME.format(atMs)} · ${authors.join(", ")}`;

export function openHistory(history: History, editor: Editor): void {
  const { versions } = history;
  if (versions.length === 0) {
    openDialog("history", "Page history", element("p", {}, "No earlier versions yet. They are saved as people edit."));
    return;
  }
  const options = versions.map((version, index) => new Option(`${versions.length - index}. ${label(version)}`));
  const select = element("select", { "data-testid": "versions" }, ...options);
  const preview = element("section", {
    class: "ProseMirror preview",
    tabindex: "0",
    "aria-label": "Text of this version",
    "data-testid": "version-preview",
  });
  const selected = () => history.content(versions[select.selectedIndex] as Version);
  const draw = (): void => {
    const { content } = editor.schema.nodeFromJSON(selected());
    preview.replaceChildren(DOMSerializer.fromSchema(editor.schema).serializeFragment(content));
  };
  const restore = (): void => {
    if (!editor.isEditable) throw new Error("This page is read-only.");
    history.save(editor.getJSON());
    editor.commands.setContent(selected());
    dialog.close();
  };
  select.addEventListener("change", draw);
  draw();
  const dialog = openDialog(
    "history",
    "Page history",
    element("p", {}, "Restoring a version keeps the current text in the history."),
    submitForm("Restore this version", restore, element("label", {}, "Version", select), preview),
  );
}
