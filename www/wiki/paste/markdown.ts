import { Extension } from "@tiptap/core";
import { Plugin } from "@tiptap/pm/state";
import type { FileStore } from "../files/file-store.js";
import { readMarkdown } from "../markdown/read.js";
import { adoptPasted } from "./extension.js";

const BLOCK_SYNTAX = /^ {0,3}(#{1,6} \S|[-*+] \S|\d{1,3}[.)] \S|> \S|```|\|? ?:?-{3,}:? ?\|)/m;
const INLINE_SYNTAX =
  /(^|\s)(\*\*\S[^*\n]{0,200}\*\*|`[^`\n]{1,200}`|!?\[[^\]\n]{0,200}\]\((https?:|mailto:|data:image\/|#\/))/;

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
      if (!BLOCK_SYNTAX.test(text) && !INLINE_SYNTAX.test(text)) return false;
      const { blocks, notes } = readMarkdown(text, { keepsLines: true });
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
