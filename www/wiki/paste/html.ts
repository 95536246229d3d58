/** Prepares HTML from Word, Google Docs and web pages, so that the editor's parser drops nothing without a word. */
import { rebuildLists } from "./lists.js";
import { keepNotation } from "./notation.js";
import { findMissingPictures, linkEmbeds, markMissing, picturesInRtf } from "./pictures.js";

export interface Prepared {
  html: string;
  /** The names of the pictures whose content the clipboard lacks. */
  missing: string[];
  /** The number of videos and embedded pages that became links. */
  embeds: number;
  /** All pictures, missing or not. */
  pictures: number;
  hasText: boolean;
}

/** `supplied` has a data URL for each missing picture. Without it, they are looked for in `rtf`. */
export function prepareHtml(html: string, rtf = "", supplied?: string[]): Prepared {
  // A template's content runs no script and loads nothing.
  const template = document.createElement("template");
  template.innerHTML = html;
  const root = template.content;
  rebuildLists(root);
  keepNotation(root);
  for (const caption of root.querySelectorAll("caption")) {
    const paragraph = root.ownerDocument.createElement("p");
    paragraph.append(...caption.childNodes);
    caption.closest("table")?.before(paragraph);
    caption.remove();
  }
  const absent = findMissingPictures(root);
  const pictures = root.querySelectorAll("img").length;
  const words = root.cloneNode(true) as DocumentFragment;
  for (const hidden of words.querySelectorAll("style, script, title")) hidden.remove();
  const found = supplied ?? (absent.length > 0 ? picturesInRtf(rtf) : []);
  const missing = absent.flatMap((image, at) => {
    // With other numbers, a picture could land in the wrong place.
    const src = found.length === absent.length && found[at];
    if (!src) return markMissing(image);
    image.setAttribute("src", src);
    return [];
  });
  const embeds = linkEmbeds(root);
  return { html: template.innerHTML, missing, embeds, pictures, hasText: Boolean(words.textContent?.trim()) };
}
