import { Extension } from "@tiptap/core";
import { Plugin } from "@tiptap/pm/state";
import type { FileStore } from "../files/file-store.js";
import { readMarkdown } from "../markdown/read.js";
import { isMarkdown } from "../markdown/recognise.js";
import { adoptPasted } from "./extension.js";

/** Converts pasted Markdown. Pasting with Shift held, or into code, keeps the text as it is. */
export const MarkdownPaste = Extension.create<{ files: FileStore }>({
  name: "markdownPaste",
  addProseMirrorPlugins() {
    const { editor, options } = this;
    let isShiftHeld = false;
    const trackShift = (_: unknown, event: KeyboardEvent): void => {
      isShiftHeld = event.shiftKey && event.key !== "Insert";
    };
    const handlePaste = (_: unknown, { clipboardData }: ClipboardEvent): boolean => {
      if (!clipboardData || clipboardData.types.includes("text/html")) return false;
      if (isShiftHeld || editor.isActive("codeBlock") || editor.isActive("code")) return false;
      const text = clipboardData.getData("text/plain");
      if (!isMarkdown(text)) return false;
      const { blocks, notes } = readMarkdown(text, { keepsLines: true, keepsLiterals: true });
      adoptPasted(
        editor,
        blocks,
        options.files,
        notes.filter((note) => note.includes("left out")),
      );
      const inline = blocks.length === 1 && blocks[0]?.type === "paragraph" ? blocks[0].content : undefined;
      return editor.commands.insertContent(inline ?? blocks);
    };
    return [new Plugin({ props: { handlePaste, handleDOMEvents: { keydown: trackShift, keyup: trackShift } } })];
  },
});
