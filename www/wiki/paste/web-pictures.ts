/** Copies pasted pictures from their sites into the wiki, because such an address can expire or need a sign-in. */
import type { Editor, JSONContent } from "@tiptap/core";
import { counted } from "../../audit/words.js";
import { descendants, percentDecoded } from "../content/addresses.js";
import { parseFileAddress } from "../files/address.js";
import type { FileStore } from "../files/file-store.js";
import { MAX_IMAGE_BYTES } from "../files/image-types.js";

const MAX_PIXELS = 50_000_000;
const TIMEOUT_MS = 20_000;
const JPEG_QUALITY = 0.92;

/** The page's policy lets it load pictures from other sites, but not fetch from them. So the copy is drawn. */
async function copy(src: string, store: FileStore): Promise<string> {
  const file = percentDecoded(new URL(src, location.href).pathname.replace(/^.*\//, ""));
  const image = Object.assign(new Image(), { crossOrigin: "anonymous", referrerPolicy: "no-referrer", src });
  const timeout = new Promise((_, reject) => setTimeout(reject, TIMEOUT_MS, new Error("The site does not answer.")));
  await Promise.race([image.decode(), timeout]);
  const { naturalWidth: width, naturalHeight: height } = image;
  if (/\.(gif|svg)$/i.test(file) || width * height > MAX_PIXELS)
    throw new Error("A copy would lose its motion or detail.");
  const canvas = new OffscreenCanvas(width, height);
  canvas.getContext("2d")?.drawImage(image, 0, 0);
  const format = /\.jpe?g$/i.test(file) ? "jpeg" : "png";
  const content = await canvas.convertToBlob({ type: `image/${format}`, quality: JPEG_QUALITY });
  if (content.size > MAX_IMAGE_BYTES) throw new Error("It is larger than 30 MB.");
  return store.add(content, `${file.replace(/\.\w+$/, "").slice(0, 60) || "image"}.${format}`);
}

function repoint(editor: Editor, from: string, to: string): void {
  if (editor.isDestroyed || !editor.isEditable) throw new Error("The page was closed.");
  const { doc, tr } = editor.state;
  doc.descendants(({ attrs }, position) => {
    if (attrs.src === from) tr.setNodeAttribute(position, "src", to);
  });
  editor.view.dispatch(tr);
}

/** Call it with content that is being inserted. Resolves to a sentence on the pictures that were not stored, or to null. */
export async function storeWebPictures(
  editor: Editor,
  content: JSONContent[],
  store: FileStore,
): Promise<string | null> {
  const images = [...descendants({ content })].filter(
    ({ type, attrs }) => type === "image" && !parseFileAddress(attrs?.src),
  );
  const sources = [...new Set(images.map(({ attrs }) => String(attrs?.src)))];
  const copies = await Promise.allSettled(sources.map(async (src) => repoint(editor, src, await copy(src, store))));
  const failed = sources.filter((_, at) => copies[at]?.status === "rejected");
  if (failed.length === 0) return null;
  return `${counted(failed.length, "picture")} could not be stored in the wiki, such as ${failed[0]?.slice(0, 80)}. The page has only the address, which can stop working. Save each picture and add it with the Image button.`;
}
