/** Finds the content of the pictures in pasted HTML, and marks the place of each one that has none. */
import { toBase64 } from "lib0/buffer";
import { percentDecoded } from "../content/addresses.js";
import { fromDataUrl } from "../files/data-url.js";
import { MAX_IMAGE_BYTES } from "../files/image-types.js";

const MAX_DATA_URL = Math.ceil((MAX_IMAGE_BYTES * 4) / 3);
/** An inline drawing smaller than this is an icon. */
const ICON_PIXELS = 32;

const dataUrl = (type: string, bytes: Uint8Array): string => `data:${type};base64,${toBase64(bytes)}`;
const svgUrl = (source: string): string => dataUrl("image/svg+xml", new TextEncoder().encode(source));

/** Word's HTML names temporary files, and its RTF has their content in the same order. Null stands for a format that browsers lack. */
export function picturesInRtf(rtf: string): (string | null)[] {
  const pictures: (string | null)[] = [];
  for (const { 0: opening, index } of rtf.matchAll(/(?:\\nonshppict\s*)?\{\\pict(?![a-z])/g)) {
    // That is a second copy, for old programs.
    if (opening.includes("nonshppict")) continue;
    let [own, depth, from] = ["", 1, index + opening.length];
    const braces = /[{}]/g;
    braces.lastIndex = from;
    for (let brace = braces.exec(rtf); brace && depth > 0; brace = braces.exec(rtf)) {
      if (depth === 1) own += `${rtf.slice(from, brace.index)} `;
      depth += brace[0] === "{" ? 1 : -1;
      from = brace.index + 1;
    }
    const [, format] = /\\(png|jpeg)blip/.exec(own) ?? [];
    const hex = own.replace(/\\[a-z]+-?\d*|\s+/gi, "");
    if (!format || hex.length > MAX_IMAGE_BYTES * 2 || hex.length % 2 !== 0 || /[^\da-f]/i.test(hex))
      pictures.push(null);
    else {
      const bytes = new Uint8Array(hex.length / 2).map((_, at) => Number.parseInt(hex.slice(at * 2, at * 2 + 2), 16));
      pictures.push(dataUrl(`image/${format}`, bytes));
    }
  }
  return pictures;
}

/** Returns an address that a page can show, or null. */
function usable(src: string): string | null {
  if (/^data:/i.test(src)) {
    if (src.length > MAX_DATA_URL) return null;
    const [, type = "", options = "", data = ""] = /^data:([^;,]*)([^,]*),(.*)$/is.exec(src) ?? [];
    if (!options.endsWith(";base64")) return type === "image/svg+xml" ? svgUrl(percentDecoded(data)) : null;
    const plain = `data:${type.toLowerCase().replace("image/jpg", "image/jpeg")};base64,${percentDecoded(data).replace(/\s+/g, "")}`;
    return fromDataUrl(plain) && plain;
  }
  const url = src && URL.canParse(src, location.href) ? new URL(src, location.href) : null;
  return url && (url.protocol === "https:" || (url.protocol === "http:" && url.origin === location.origin))
    ? src
    : null;
}

function standIn(element: Element, label: string, address: string): void {
  const isWeb = /^https?:/i.test(address);
  const text = element.ownerDocument.createElement(isWeb ? "a" : "span");
  if (isWeb) text.setAttribute("href", address);
  text.textContent = `[${label}]`;
  element.replaceWith(text);
}

function imageFor(element: Element, src: string): void {
  const image = element.ownerDocument.createElement("img");
  image.setAttribute("src", src);
  element.replaceWith(image);
}

/** Returns the images that have no usable address. */
export function findMissingPictures(root: ParentNode): Element[] {
  for (const drawing of root.querySelectorAll("svg")) {
    const width =
      drawing.style?.width || drawing.getAttribute("width") || drawing.getAttribute("viewBox")?.split(/[ ,]+/)[2];
    const isSmall = width ? !width.endsWith("%") && Number.parseFloat(width) < ICON_PIXELS : drawing.closest("a");
    if (isSmall || drawing.closest("[aria-hidden=true], button")) drawing.remove();
    else imageFor(drawing, svgUrl(new XMLSerializer().serializeToString(drawing)));
  }
  for (const shape of root.querySelectorAll("*")) {
    const isAlone = shape.localName === "v:imagedata" && !shape.closest("p, div, td")?.querySelector("img");
    if (isAlone || shape.localName === "canvas") imageFor(shape, shape.getAttribute("src") ?? "");
  }
  return [...root.querySelectorAll("img:not([data-file])")].filter((image) => {
    // Pages that load pictures late keep the address elsewhere until then.
    const written =
      image.getAttribute("data-src") ||
      image.getAttribute("src") ||
      image.getAttribute("srcset")?.trim().split(/,?\s/)[0] ||
      "";
    const src = usable(written.trim());
    image.setAttribute("src", src ?? written);
    return src === null;
  });
}

/** Leaves a visible mark in place of a picture, and returns its name. */
export function markMissing(image: Element): string {
  const src = image.getAttribute("src") ?? "";
  const file = /^(data|blob):/i.test(src) ? "" : percentDecoded(src.replace(/[?#].*/s, "").replace(/^.*[/\\]/s, ""));
  const name = (image.getAttribute("alt")?.trim() || file || "unnamed").replace(/\s+/g, " ").slice(0, 80);
  standIn(image, `Picture not pasted: ${name}`, src);
  return name;
}

/** Replaces videos and embedded pages with links, and returns their number. */
export function linkEmbeds(root: ParentNode): number {
  const embeds = root.querySelectorAll("video, audio, iframe, embed, object");
  for (const embed of embeds) {
    const address =
      embed.getAttribute("src") ?? embed.getAttribute("data") ?? embed.querySelector("source")?.getAttribute("src");
    standIn(embed, `Not pasted: ${embed.getAttribute("title") || "embedded content"}`, address ?? "");
  }
  return embeds.length;
}
