/** Images are stored inside the page, so they are encrypted with it and available offline. */
import type { Editor } from "@tiptap/core";
import { FileHandler } from "@tiptap/extension-file-handler";
import { showError } from "../note.js";

const MAX_FILE_BYTES = 30 << 20;
/** Larger images are scaled down to this size. */
const MAX_STORED_BYTES = 300 << 10;
const MAX_SIDE_PIXELS = 1_600;

function toDataUrl(blob: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}

/** The data URL to store for an image file. Throws if the file is too large or is no image. */
export async function imageSource(file: File): Promise<string> {
  if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than 30 MB. Choose a smaller image.`);
  const image = new Image();
  image.src = await toDataUrl(file);
  await image.decode().catch((cause: unknown) => {
    throw new Error(`${file.name} cannot be shown as an image. Use PNG, JPEG, GIF, WebP or SVG.`, { cause });
  });
  if (file.size <= MAX_STORED_BYTES) return image.src;
  for (let scale = Math.min(1, MAX_SIDE_PIXELS / Math.max(image.width, image.height)); ; scale *= 0.75) {
    const canvas = new OffscreenCanvas(Math.ceil(image.width * scale), Math.ceil(image.height * scale));
    canvas.getContext("2d")?.drawImage(image, 0, 0, canvas.width, canvas.height);
    const blob = await canvas.convertToBlob({ type: "image/webp", quality: 0.8 });
    if (blob.size <= MAX_STORED_BYTES) return toDataUrl(blob);
  }
}

/** Inserts each image at the cursor. A file that fails is reported and does not stop the others. */
export async function insertImages(editor: Editor, files: readonly File[]): Promise<void> {
  for (const file of files) {
    try {
      const src = await imageSource(file);
      if (editor.isDestroyed) throw new Error(`${file.name} was not added because you left the page. Add it again.`);
      editor
        .chain()
        .focus()
        .setImage({ src, alt: file.name.replace(/\.\w+$/, "") })
        .run();
    } catch (error) {
      showError(error);
    }
  }
}

export const ImageFiles = FileHandler.configure({
  // Office programs copy a picture of the selection along with its HTML. The HTML is the content.
  onPaste: (editor, files, html) => void insertImages(editor, html ? [] : files),
  onDrop: (editor, files, position) => {
    editor.commands.setTextSelection(position);
    void insertImages(editor, files);
  },
});
