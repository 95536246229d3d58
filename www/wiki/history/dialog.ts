/** Lists a page's versions, previews one with its differences, and restores it. */
import type { Editor } from "@tiptap/core";
import { DOMSerializer } from "@tiptap/pm/model";
import { type Child, element } from "../../shared/dom.js";
import { type Authors, type Byline, byline } from "../authors.js";
import { keepQuotes } from "../comments/restored-quotes.js";
import { setDirections } from "../content/direction.js";
import { loadImages } from "../content/image-view.js";
import { followLink } from "../content/links.js";
import { openDialog, submitForm } from "../dialog.js";
import type { FileStore } from "../files/file-store.js";
import { messageOf } from "../note.js";
import { drawChanges } from "./changes.js";
import { restoreContent } from "./restore.js";
import type { History, Version } from "./versions.js";

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

function label({ atMs, displaced }: Version, editors: Byline[]): string {
  const names = editors.map(({ name, standing, note }) => (standing === "verified" ? name : `${name} (${note})`));
  const time = atMs === null ? "Earlier text" : TIME.format(atMs);
  return [time, displaced && "before a merge", names.join(", ")].filter(Boolean).join(" · ");
}

const credit = (label: string, people: Byline[]): Child =>
  people.length > 0 &&
  element("p", {}, label, ...people.flatMap((person, index) => [index > 0 ? ", " : " ", byline(person)]));

export function openHistory(history: History, editor: Editor, authors: Authors, files: FileStore): void {
  const versions = history.byTime;
  if (versions.length === 0) {
    openDialog("history", "Page history", element("p", {}, "No earlier versions yet. They are saved as people edit."));
    return;
  }
  const options = versions.map(
    (version, index) => new Option(`${versions.length - index}. ${label(version, history.editors(version, authors))}`),
  );
  const select = element("select", { "data-testid": "versions" }, ...options);
  const preview = element("section", {
    class: "ProseMirror preview",
    tabindex: "0",
    "aria-label": "Text of this version",
    "data-testid": "version-preview",
  });
  const credits = element("div", { class: "credits", "data-testid": "version-authors" });
  const other = element(
    "select",
    { "data-testid": "compare-with" },
    new Option("Changes since this version"),
    new Option("Changes that led to this version"),
  );
  const changes = element("section", {
    class: "preview changes",
    tabindex: "0",
    "aria-label": "Differences",
    "data-testid": "version-changes",
  });
  const open = new AbortController();
  const selected = () => history.content(versions[select.selectedIndex] as Version);
  const drawText = (): void => {
    const { content } = editor.schema.nodeFromJSON(selected());
    preview.replaceChildren(DOMSerializer.fromSchema(editor.schema).serializeFragment(content));
    const { displaced } = versions[select.selectedIndex] as Version;
    if (displaced) {
      const quote = element("q", {}, String(displaced.text).trim());
      preview.prepend(element("p", { class: "displaced" }, `A merge removed this ${displaced.kind}: `, quote));
    }
    const slips = history.slips(versions[select.selectedIndex] as Version);
    if (slips.length > 0) {
      const quote = element("q", {}, slips.join(", "));
      preview.append(element("p", { class: "displaced" }, "Typed and corrected after this version: ", quote));
    }
    for (const scroller of preview.querySelectorAll<HTMLElement>("pre, .tableWrapper")) scroller.tabIndex = 0;
    for (const box of preview.querySelectorAll("input")) {
      box.disabled = true;
      box.setAttribute("aria-label", box.closest("li")?.querySelector("p")?.textContent?.trim() || "Empty task");
    }
    loadImages(preview, files, open.signal);
    const earlier = versions[select.selectedIndex + 1];
    // The schema gives both sides the same attributes.
    const [before, after] = (
      other.selectedIndex === 0
        ? [selected(), editor.getJSON()]
        : [earlier ? history.content(earlier) : { type: "doc" }, selected()]
    ).map((json) => editor.schema.nodeFromJSON(json).toJSON());
    const rows = drawChanges(before, after);
    changes.replaceChildren(...(rows.length > 0 ? rows : ["No differences."]));
    for (const part of [preview, changes]) setDirections(part);
  };
  const draw = (): void => {
    try {
      drawText();
    } catch (error) {
      for (const part of [preview, changes]) part.replaceChildren(messageOf(error));
    }
    const version = versions[select.selectedIndex] as Version;
    const lines = [
      credit("Edited by", history.editors(version, authors)),
      credit("Copy stored by", history.recorders(version, authors)),
    ];
    credits.replaceChildren(element("div", {}, ...lines));
  };
  const restore = (): void => {
    if (!editor.isEditable) throw new Error("This page is read-only.");
    history.save(editor.getJSON());
    keepQuotes(history.doc, editor, () => restoreContent(editor, selected()));
    dialog.close();
  };
  for (const menu of [select, other]) menu.addEventListener("change", draw);
  preview.addEventListener("click", (event) => followLink(event, files));
  draw();
  const dialog = openDialog(
    "history",
    "Page history",
    element("p", {}, "Restoring a version keeps the current text in the history."),
    submitForm(
      "Restore this version",
      restore,
      element("div", { class: "fields version" }, element("label", {}, "Version", select), credits, preview),
      element("div", { class: "fields differences" }, element("label", {}, "Differences", other), changes),
    ),
  );
  dialog.addEventListener("close", () => open.abort());
}
