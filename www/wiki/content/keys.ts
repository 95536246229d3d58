/** Keys that move out of the text. Without them, Tab would never leave a table. */
import { Extension } from "@tiptap/core";
import { Plugin } from "@tiptap/pm/state";
import type { EditorView } from "@tiptap/pm/view";
import type { FileStore } from "../files/file-store.js";
import { openLink } from "./links.js";

export const KEY_HELP = "Press Escape, then Tab, to leave the text. Alt+Enter follows a link.";

export const NavigationKeys = Extension.create<{ files: FileStore }>({
  name: "navigationKeys",
  addKeyboardShortcuts() {
    return {
      "Alt-Enter": ({ editor }) => {
        const href: unknown = editor.getAttributes("link").href ?? editor.getAttributes("image").href;
        if (typeof href === "string") openLink(href, editor.view.dom, this.options.files);
        return typeof href === "string";
      },
    };
  },
  addProseMirrorPlugins() {
    let isEscaped = false;
    /** Returning true hides the key from the editor, so the browser moves the focus. */
    const keydown = ({ dom }: EditorView, { key, target }: KeyboardEvent): boolean => {
      const wasEscaped = isEscaped;
      if (key !== "Shift") isEscaped = key === "Escape";
      // The checkbox of a task takes its own keys.
      if (target instanceof HTMLInputElement && dom.contains(target)) return true;
      return key === "Tab" && wasEscaped;
    };
    const mousedown = (): void => {
      isEscaped = false;
    };
    return [new Plugin({ props: { handleDOMEvents: { keydown, mousedown } } })];
  },
});
