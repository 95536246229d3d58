/** Lets a reader focus code blocks and tables, to scroll them by keyboard. In an editable page the cursor scrolls them. */
import { Extension } from "@tiptap/core";
import { Plugin } from "@tiptap/pm/state";
import { Decoration, DecorationSet } from "@tiptap/pm/view";

const LABELS: Record<string, string> = { codeBlock: "Code", table: "Table" };

export const FocusableScrollers = Extension.create({
  name: "focusableScrollers",
  addProseMirrorPlugins() {
    const { editor } = this;
    const plugin = new Plugin({
      props: {
        decorations({ doc }) {
          // A click would move the focus from an editable text to the block.
          if (editor.options.editable) return null;
          const found: Decoration[] = [];
          doc.descendants((node, at) => {
            const label = LABELS[node.type.name];
            const attributes = { tabindex: "0", role: "group", "aria-label": label };
            if (label) found.push(Decoration.node(at, at + node.nodeSize, attributes));
            return !node.isTextblock;
          });
          return DecorationSet.create(doc, found);
        },
      },
    });
    return [plugin];
  },
});
