/** Pasting and dropping HTML: stores its pictures, and reports whatever did not arrive. */
import { type Editor, Extension, type JSONContent } from "@tiptap/core";
import { Slice } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import { counted } from "../../audit/words.js";
import { insertFiles, storeInlineImages } from "../content/insert-files.js";
import { toDataUrl } from "../files/data-url.js";
import type { FileStore } from "../files/file-store.js";
import { imageExtension, MAX_IMAGE_BYTES } from "../files/image-types.js";
import { showError } from "../note.js";
import { type Prepared, prepareHtml } from "./html.js";
import { storeWebPictures } from "./web-pictures.js";

const NAMED = 3;

/** Stores the pictures of content that is about to be inserted, in place. Shows `notes`, and any failure after them. */
export function adoptPasted(editor: Editor, content: JSONContent[], files: FileStore, notes: string[]): void {
  storeInlineImages(content, files);
  if (notes.length > 0) showError(notes.join(" "));
  storeWebPictures(editor, content, files).then((note) => note && showError([...notes, note].join(" ")), showError);
}

function lossesOf({ missing, embeds }: Prepared): string[] {
  const names = missing.slice(0, NAMED).join(", ") + (missing.length > NAMED ? ", …" : "");
  return [
    missing.length > 0 &&
      `${counted(missing.length, "picture")} could not be pasted: ${names}. The clipboard has no copy that the wiki can store. The text marks each place. Copy each picture by itself, or add it with the Image button.`,
    embeds > 0 &&
      `${counted(embeds, "video or embedded page", "videos or embedded pages")} could not be pasted. The text marks each place.`,
  ].filter((note) => note !== false);
}

export const HtmlPaste = Extension.create<{ files: FileStore }>({
  name: "htmlPaste",
  addProseMirrorPlugins() {
    const { editor, options } = this;
    /** The parser's hooks do not get the event. */
    let clipboard: DataTransfer | null = null;
    /** The file handler inserts dropped files, and ignores the HTML that comes with them. */
    let isFileDrop = false;
    let notes: string[] = [];
    /** Set while a paste is replaced by one that uses the clipboard's files. */
    let instead: (() => Promise<void>) | null = null;

    const pasteWith = async (html: string, pictures: File[]): Promise<void> => {
      const urls = await Promise.all(pictures.map((file) => toDataUrl(file, `.${imageExtension(file.type)}`)));
      if (editor.isDestroyed) throw new Error("Nothing was pasted because you left the page. Paste it again.");
      // Office programs can also put a picture of the whole selection there.
      notes = [
        "The pasted text did not include its pictures, so the clipboard’s were used. Check that they are the right ones.",
      ];
      editor.view.pasteHTML(prepareHtml(html, "", urls).html);
    };
    const transformPastedHTML = (html: string): string => {
      if (isFileDrop) return "";
      const files = [...(clipboard?.files ?? [])];
      const prepared = prepareHtml(html, clipboard?.getData("text/rtf"));
      const pictures = files.filter(({ type, size }) => imageExtension(type) && size <= MAX_IMAGE_BYTES);
      if (files.length > 0 && !prepared.hasText && prepared.pictures <= files.length && !/<table/i.test(html))
        instead = () => insertFiles(editor, options.files, files, "either");
      else if (
        pictures.length > 0 &&
        pictures.length === prepared.missing.length &&
        pictures.length === prepared.pictures
      )
        instead = () => pasteWith(html, pictures);
      else notes.push(...lossesOf(prepared));
      return instead ? "" : prepared.html;
    };
    const transformPasted = (slice: Slice): Slice => {
      const json = slice.toJSON();
      if (!json) return slice;
      // A picture that is dragged within the page is not new.
      if (!editor.view.dragging) adoptPasted(editor, json.content, options.files, notes.splice(0));
      return Slice.fromJSON(editor.schema, json);
    };
    const handlePaste = (): boolean => {
      const replacement = instead;
      [clipboard, instead] = [null, null];
      replacement?.().catch(showError);
      return replacement !== null;
    };
    const paste = (_: unknown, { clipboardData }: ClipboardEvent): void => {
      clipboard = clipboardData;
      isFileDrop = false;
    };
    const drop = (_: unknown, { dataTransfer }: DragEvent): void => {
      clipboard = null;
      isFileDrop = Boolean(dataTransfer?.files.length) && !editor.view.dragging;
    };
    return [
      new Plugin({ props: { transformPastedHTML, transformPasted, handlePaste, handleDOMEvents: { paste, drop } } }),
    ];
  },
  // Before the other paste handlers, which would take the empty slice of a replaced paste.
  priority: 1_100,
});
