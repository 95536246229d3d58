/** The nodes and marks that a page can contain. */
import type { Extensions } from "@tiptap/core";
import { Image } from "@tiptap/extension-image";
import { TaskItem, TaskList } from "@tiptap/extension-list";
import { TableKit } from "@tiptap/extension-table";
import { StarterKit } from "@tiptap/starter-kit";

export const CONTENT: Extensions = [
  // Yjs provides undo. A trailing node would change a page when it is opened.
  StarterKit.configure({
    undoRedo: false,
    trailingNode: false,
    link: { openOnClick: false, defaultProtocol: "https" },
  }),
  TaskList,
  TaskItem.configure({ nested: true }),
  TableKit.configure({ table: { renderWrapper: true } }),
  Image.configure({ inline: true, allowBase64: true, HTMLAttributes: { referrerpolicy: "no-referrer" } }),
];
