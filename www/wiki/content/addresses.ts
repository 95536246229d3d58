/** The addresses in a page's links and images. */
import type { JSONContent } from "@tiptap/core";

/** Whether following the address could run a script. Browsers ignore white space and control characters in a scheme. */
export const isUnsafe = (address: string): boolean =>
  /^(javascript|vbscript|data):/i.test(address.replace(/[\s\p{Cc}]/gu, ""));

/** Whether the address names a file beside the document, as opposed to a site or a heading. */
export const isRelative = (address: string): boolean => !/^([a-z][a-z\d+.-]*:|\/\/|[#?]|$)/i.test(address);

/**
 * Whether typed or pasted text is an address by its form, as in GitHub Flavored Markdown.
 * An ending proves nothing: `README.md` and `setup.py` end in the domains of countries.
 */
export const isWrittenAddress = (text: string): boolean =>
  /^([a-z][a-z\d+.-]*:\/\/|mailto:|www\.|[^\s@:/]+@[^\s@:/]+$)/i.test(text);

/** Decodes percent escapes. An address with a stray `%` is taken as written. */
export function percentDecoded(address: string): string {
  try {
    return decodeURIComponent(address);
  } catch {
    return address;
  }
}

export interface AddressChanges {
  link(href: string): string | Promise<string>;
  image(src: string): Promise<string>;
}

/** Replaces every address in `node`, in place. */
export async function changeAddresses(node: JSONContent, changes: AddressChanges): Promise<void> {
  for (const part of descendants(node)) {
    const { attrs, marks } = part;
    // Neighbouring text nodes can share their marks.
    if (marks) part.marks = await Promise.all(marks.map((mark) => (mark.attrs?.href ? withLink(mark, changes) : mark)));
    if (attrs?.href) attrs.href = await changes.link(String(attrs.href));
    if (attrs?.src) attrs.src = await changes.image(String(attrs.src));
  }
}

type Mark = NonNullable<JSONContent["marks"]>[number];

const withLink = async ({ type, attrs }: Mark, { link }: AddressChanges): Promise<Mark> => ({
  type,
  attrs: { ...attrs, href: await link(String(attrs?.href)) },
});

export function* descendants(node: JSONContent): Generator<JSONContent> {
  yield node;
  for (const child of node.content ?? []) yield* descendants(child);
}
