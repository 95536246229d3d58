/** Prepares a page's text for readers who have no other page and no history. */
import type { JSONContent } from "@tiptap/core";
import { hasPrefix, type Page } from "../catalog.js";
import { changeAddresses, descendants, percentDecoded } from "../content/addresses.js";
import { comparable, namesIn } from "../content/anchors.js";
import { parseAddress } from "../route.js";

/**
 * A link to the page itself becomes a plain anchor.
 * A block keeps only the names that such links use, because its other names are the slugs of earlier headings.
 */
export async function textForGuests(page: Page, original: JSONContent): Promise<JSONContent> {
  const content = structuredClone(original);
  const linked = new Set<string>();
  const link = (href: string): string => {
    const anchor = anchorIn(page, href);
    if (anchor !== null) linked.add(comparable(percentDecoded(anchor.slice(1))));
    return anchor ?? href;
  };
  await changeAddresses(content, { link, image: async (src) => src });
  for (const { attrs } of descendants(content)) {
    if (!attrs?.anchors) continue;
    const names = namesIn(attrs.anchors).filter((name) => linked.has(comparable(name)));
    attrs.anchors = names.join("\n") || null;
  }
  return content;
}

/** The place in `page` that a link names, such as `#setup`, or `#` for its top. Null if the link leads elsewhere. */
function anchorIn(page: Page, href: string): string | null {
  if (/^#(?!\/|file\/)/.test(href)) return href;
  // A link that was copied from the address bar starts with the wiki's address.
  const address = parseAddress(href.replace(/^[^#]*\/wiki\.html[^#]*/, ""));
  return address && hasPrefix(page, address.prefix) ? address.anchor || "#" : null;
}
