/** The toolbar above the text: one stop for Tab, arrows within it. */
import type { Editor } from "@tiptap/core";
import { byTestId, element, graphic } from "../shared/dom.js";
import { insertFiles } from "./content/insert-files.js";
import { linkTargets } from "./content/link-targets.js";
import { openLinkDialog } from "./content/links.js";
import { chooseFiles } from "./dialog.js";
import type { Workspace } from "./workspace.js";

interface Tool {
  name: string;
  /** A drawing of 16 by 16. */
  face: string;
  keys?: string;
  isOn?: (editor: Editor) => boolean;
  run(editor: Editor, workspace: Workspace, all: Workspace[]): void;
}

const TOOLS: readonly (Tool | null)[] = [
  null,
  { name: "Bold", face: "M5 3h3.5a2.4 2.4 0 010 4.8H5zM5 7.8h4.2a2.6 2.6 0 010 5.2H5z", keys: "Control+B", isOn: (editor) => editor.isActive("bold"), run: (editor) => editor.chain().focus().toggleBold().run() },
  { name: "Italic", face: "M7 3h5M4 13h5M9.5 3l-3 10", keys: "Control+I", isOn: (editor) => editor.isActive("italic"), run: (editor) => editor.chain().focus().toggleItalic().run() },
  { name: "Code", face: "M5.5 4.5L2 8l3.5 3.5M10.5 4.5L14 8l-3.5 3.5", isOn: (editor) => editor.isActive("code"), run: (editor) => editor.chain().focus().toggleCode().run() },
  { name: "Superscript", face: "M2 6l6 7M8 6l-6 7M10.8 3.4c1-1.2 3-.3 2.3 1L11 7h3", keys: "Control+.", isOn: (editor) => editor.isActive("superscript"), run: (editor) => editor.chain().focus().unsetSubscript().toggleSuperscript().run() },
  { name: "Subscript", face: "M2 3l6 7M8 3l-6 7M10.8 10.4c1-1.2 3-.3 2.3 1L11 14h3", keys: "Control+,", isOn: (editor) => editor.isActive("subscript"), run: (editor) => editor.chain().focus().unsetSuperscript().toggleSubscript().run() },
  null,
  { name: "List", face: "M6 4h8M6 8h8M6 12h8M2.5 4h.01M2.5 8h.01M2.5 12h.01", isOn: (editor) => editor.isActive("bulletList"), run: (editor) => editor.chain().focus().toggleBulletList().run() },
  { name: "Numbered list", face: "M7 4h7M7 8h7M7 12h7M2 3l1.2-.6V6M2 9.6c.9-.9 2.2-.2 1.7.8L2 12.6h2.2", isOn: (editor) => editor.isActive("orderedList"), run: (editor) => editor.chain().focus().toggleOrderedList().run() },
  { name: "Tasks", face: "M2.5 3.5h4v4h-4zM2.8 11.6l1.3 1.3 2.3-2.6M9 5.5h5M9 11.5h5", isOn: (editor) => editor.isActive("taskList"), run: (editor) => editor.chain().focus().toggleTaskList().run() },
  { name: "Quote", face: "M3 3v10M6.5 5H14M6.5 8H14M6.5 11h5", isOn: (editor) => editor.isActive("blockquote"), run: (editor) => editor.chain().focus().toggleBlockquote().run() },
  { name: "Code block", face: "M2 3h12v10H2zM5 6l2 2-2 2M9 10h2", isOn: (editor) => editor.isActive("codeBlock"), run: (editor) => editor.chain().focus().toggleCodeBlock().run() },
  null,
  { name: "Link", face: "M6 10l4-4M7 4.5l1-1a3.1 3.1 0 014.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 013.5 8l1-1", isOn: (editor) => editor.isActive("link"), run: (editor, workspace, all) => openLinkDialog(editor, linkTargets(workspace, all)) },
  { name: "Image", face: "M2 3h12v10H2zM2 11l4-4 5 6M11 6h.01", run: (editor, { files }) => chooseFiles("image/*", (chosen) => void insertFiles(editor, files, chosen, "image")) },
  { name: "Attach a file", face: "M13 7.5l-5 5a3.2 3.2 0 01-4.5-4.5l5-5a2.1 2.1 0 013 3l-5 5a1 1 0 01-1.5-1.5L9.5 5", run: (editor, { files }) => chooseFiles("", (chosen) => void insertFiles(editor, files, chosen, "attachment")) },
  { name: "Table", face: "M2 3h12v10H2zM2 7h12M6 3v10M10 3v10", run: (editor) => editor.chain().focus().insertTable().run() },
  null,
  { name: "Undo", face: "M5 3L2 6l3 3M2 6h7.5a4 4 0 010 8H6", keys: "Control+Z", run: (editor) => editor.chain().focus().undo().run() },
  { name: "Redo", face: "M11 3l3 3-3 3M14 6H6.5a4 4 0 000 8H10", keys: "Control+Shift+Z", run: (editor) => editor.chain().focus().redo().run() },
];

const LEVELS = [1, 2, 3, 4, 5, 6] as const;
const TABLE_COMMANDS = {
  addRowBefore: "Add row above",
  addRowAfter: "Add row below",
  addColumnBefore: "Add column left",
  addColumnAfter: "Add column right",
  toggleHeaderRow: "Header row on or off",
  mergeOrSplit: "Merge or split cells",
  deleteRow: "Delete row",
  deleteColumn: "Delete column",
  deleteTable: "Delete table",
} as const;
/** The first column of a right-to-left table is on the right. */
const MIRRORED: Record<string, string> = { addColumnBefore: "addColumnAfter", addColumnAfter: "addColumnBefore" };

/** In a closed list, these keys would choose an option at once, and so run its command. They open the list instead. */
function openByKey(menu: HTMLSelectElement): HTMLSelectElement {
  menu.addEventListener("keydown", (event) => {
    const chooses = /^(Arrow.+|Page.+|Home|End|\S)$/u.test(event.key) && !event.ctrlKey && !event.metaKey && !event.altKey;
    if (!chooses || !menu.showPicker) return;
    event.preventDefault();
    menu.showPicker();
  });
  return menu;
}

function styleMenu(editor: () => Editor | null): HTMLSelectElement {
  const menu = element("select", { "aria-label": "Text style", "data-testid": "text-style" }, new Option("Text"), ...LEVELS.map((level) => new Option(`Heading ${level}`)));
  menu.addEventListener("change", () => {
    const [chain, level] = [editor()?.chain().focus(), LEVELS[menu.selectedIndex - 1]];
    (level ? chain?.setHeading({ level }) : chain?.setParagraph())?.run();
  });
  return menu;
}

function tableMenu(editor: () => Editor | null): HTMLSelectElement {
  const commands = Object.entries(TABLE_COMMANDS).map(([command, label]) => new Option(label, command));
  const menu = element("select", { "aria-label": "Edit table", "data-testid": "edit-table", disabled: "" }, new Option("Edit table"), ...commands);
  menu.addEventListener("change", () => {
    const open = editor();
    const table = open?.view.domAtPos(open.state.selection.from).node.parentElement?.closest("table");
    const isMirrored = table && getComputedStyle(table).direction === "rtl";
    open?.chain().focus()[((isMirrored && MIRRORED[menu.value]) || menu.value) as keyof typeof TABLE_COMMANDS]().run();
    menu.selectedIndex = 0;
  });
  return menu;
}

const bar = () => byTestId("tools");

/** Draws the buttons once, before there is an editor: nothing moves when it comes. */
export function drawTools(editor: () => Editor | null, workspace: () => Workspace | null, all: () => Workspace[]): void {
  const made = TOOLS.map((tool) => {
    if (!tool) return element("span", { class: "gap", "aria-hidden": "true" });
    const { name, face, keys, isOn, run } = tool;
    const drawn = graphic("svg", { viewBox: "0 0 16 16", "aria-hidden": "true" }, graphic("path", { d: face }));
    const button = element("button", { type: "button", title: name, "aria-label": name, "aria-keyshortcuts": keys, "aria-pressed": isOn ? "false" : undefined, tabindex: "-1" }, drawn);
    // The selection stays in the text.
    button.addEventListener("mousedown", (event) => event.preventDefault());
    button.addEventListener("click", () => {
      const open = editor();
      const shown = workspace();
      if (open && shown) run(open, shown, all());
    });
    return button;
  });
  bar().replaceChildren(openByKey(styleMenu(editor)), openByKey(tableMenu(editor)), ...made);
  bar().querySelector("button")!.tabIndex = 0;
  bar().addEventListener("keydown", (event) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (step === undefined || event.target instanceof HTMLSelectElement) return;
    const buttons = [...bar().querySelectorAll("button")];
    const at = buttons.indexOf(document.activeElement as HTMLButtonElement);
    const next = buttons[(at + step + buttons.length) % buttons.length]!;
    for (const button of buttons) button.tabIndex = button === next ? 0 : -1;
    next.focus();
  });
}

/** Says which of them apply at the cursor. */
export function drawPressed(editor: Editor): void {
  byTestId<HTMLSelectElement>("text-style").selectedIndex = Number(editor.getAttributes("heading")["level"] ?? 0);
  // Hiding it would move the text between the press and the release of a click.
  byTestId<HTMLSelectElement>("edit-table").disabled = !editor.isActive("table");
  const buttons = bar().querySelectorAll("button");
  TOOLS.filter((tool) => tool !== null).forEach(({ isOn }, index) => {
    if (isOn) buttons[index]!.setAttribute("aria-pressed", String(isOn(editor)));
  });
}
