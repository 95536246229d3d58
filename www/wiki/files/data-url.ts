/** Images as `data:` URLs. Such a URL has no origin, so an SVG file cannot reach the wiki even in a tab of its own. */
import { fromBase64 } from "lib0/buffer";
import { imageExtension, imageType } from "./image-types.js";

const DATA_URL = /^data:([\w/+-]+);base64,/;

/** The type follows from the name, and is always that of an image. */
export function toDataUrl(content: Blob, name: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(new Blob([content], { type: imageType(name) ?? "image/png" }));
  });
}

/** Null for any other address. */
export function fromDataUrl(src: string): { bytes: Uint8Array<ArrayBuffer>; extension: string } | null {
  const [head = "", type = ""] = DATA_URL.exec(src) ?? [];
  const [extension, data] = [imageExtension(type), src.slice(head.length)];
  if (!extension || data.length % 4 !== 0 || !/^[A-Za-z\d+/]*={0,2}$/.test(data)) return null;
  return { bytes: new Uint8Array(fromBase64(data)), extension };
}
