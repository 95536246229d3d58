/** Adds chosen, pasted and dropped files to a page, as images or as links. */
import type { Editor, Extension, JSONContent } from "@tiptap/core";
import { FileHandler } from "@tiptap/extension-file-handler";
import { Fragment } from "@tiptap/pm/model";
import { TextSelection, type Transaction } from "@tiptap/pm/state";
import { fromDataUrl, toDataUrl } from "../files/data-url.js";
import type { FileStore } from "../files/file-store.js";
import { imageExtension, imageType, MAX_IMAGE_BYTES } from "../files/image-types.js";
import { showError } from "../note.js";
import { descendants } from "./addresses.js";

/** With `either`, a file becomes an image if the browser can show it. */
type Kind = "image" | "attachment" | "either";

async function canShow(file: File, name: string): Promise<boolean> {
  if (!imageType(name) || file.size > MAX_IMAGE_BYTES) return false;
  const image = Object.assign(new Image(), { src: await toDataUrl(file, name) });
  return (await Promise.allSettled([image.decode()]))[0].status === "fulfilled";
}

async function contentFor(store: FileStore, file: File, kind: Kind): Promise<JSONContent[]> {
  const extension = !imageType(file.name) && imageExtension(file.type);
  const name = `${file.name || "file"}${extension ? `.${extension}` : ""}`;
  if (kind !== "attachment" && (await canShow(file, name)))
    return [{ type: "image", attrs: { src: await store.add(file, name), alt: name.replace(/\.\w+$/, "") } }];
  if (kind === "image")
    throw new Error(
      `${name} cannot be shown as an image. Use PNG, JPEG, GIF, WebP or SVG of up to 30 MB, or attach it.`,
    );
  const link = { type: "link", attrs: { href: await store.add(file, name) } };
  return [
    { type: "text", text: name, marks: [link] },
    { type: "text", text: " " },
  ];
}

/** Replaces nothing, because the selection can change while a file is read. A code block can hold no link or image. */
function insertAfterSelection(tr: Transaction, content: JSONContent[]): boolean {
  const { $to, empty } = tr.selection;
  const { schema } = tr.doc.type;
  const isInline = $to.parent.inlineContent && !$to.parent.type.spec.code;
  const needsSpace = isInline && !empty && /\S$/.test($to.nodeBefore?.text ?? "");
  const inline = Fragment.fromJSON(schema, needsSpace ? [{ type: "text", text: " " }, ...content] : content);
  const at = $to.parent.type.spec.code ? $to.after() : $to.pos;
  tr.insert(at, isInline ? inline : schema.node("paragraph", null, inline));
  tr.setSelection(TextSelection.near(tr.doc.resolve(tr.mapping.map(at)), -1));
  return true;
}

/** Inserts each file after the selection. A file that fails is reported and does not stop the others. */
export async function insertFiles(editor: Editor, store: FileStore, files: readonly File[], kind: Kind): Promise<void> {
  const failures: string[] = [];
  for (const file of files) {
    try {
      const content = await contentFor(store, file, kind);
      if (editor.isDestroyed) throw new Error(`${file.name} was not added because you left the page. Add it again.`);
      if (!editor.isEditable) throw new Error(`${file.name} was not added because this page is read-only.`);
      editor
        .chain()
        .focus()
        .command(({ tr }) => insertAfterSelection(tr, content))
        .scrollIntoView()
        .run();
    } catch (error) {
      failures.push(
        error instanceof DOMException
          ? `${file.name} cannot be read. Add a file, not a folder.`
          : (error as Error).message,
      );
      showError(failures.join(" "));
    }
  }
}

/** Turns the images that pasted content carries as data into files, in place. */
export function storeInlineImages(content: JSONContent[], store: FileStore): void {
  for (const node of descendants({ content })) {
    const image = node.type === "image" && fromDataUrl(String(node.attrs?.src));
    if (image) node.attrs = { ...node.attrs, src: store.addNow(image.bytes, `image.${image.extension}`) };
  }
}

export function fileInput(store: FileStore): Extension {
  return FileHandler.configure({
    // Files that come with HTML are left to `HtmlPaste`.
    onPaste: (editor, files, html) => void insertFiles(editor, store, html ? [] : files, "either"),
    onDrop: (editor, files, position) => {
      editor.commands.setTextSelection(position);
      void insertFiles(editor, store, files, "either");
    },
  });
}
