/** The nodes and marks that a page can contain. */
import { Extension, type Extensions, getSchema, Mark } from "@tiptap/core";
import { Code } from "@tiptap/extension-code";
import { Image } from "@tiptap/extension-image";
import { TaskItem, TaskList } from "@tiptap/extension-list";
import { Subscript } from "@tiptap/extension-subscript";
import { Superscript } from "@tiptap/extension-superscript";
import { TableKit } from "@tiptap/extension-table";
import { StarterKit } from "@tiptap/starter-kit";
import { parseFileAddress } from "../files/address.js";
import { isUnsafe, isWrittenAddress } from "./addresses.js";
import { Anchors } from "./anchors.js";

function sourceAttribute(src: unknown): string {
  if (parseFileAddress(src)) return "data-file";
  return /^data:/i.test(String(src)) ? "src" : "data-src";
}

/** Yjs stores marks only on text, so an image holds its link in attributes. */
const LinkedImage = Image.extend({
  addAttributes() {
    const ofLink = (name: string) => ({
      default: null,
      rendered: false,
      parseHTML: (image: HTMLElement) => image.closest("a")?.getAttribute(name) ?? null,
    });
    // The browser cannot load the address of a file, and must not load any other by itself. `image-view.ts` shows both.
    const src = {
      default: null,
      parseHTML: (image: HTMLElement) =>
        image.getAttribute("data-file") ?? image.getAttribute("src") ?? image.getAttribute("data-src"),
      renderHTML: ({ src }: Record<string, unknown>) => ({ [sourceAttribute(src)]: src }),
    };
    return { ...this.parent?.(), src, href: ofLink("href"), linkTitle: ofLink("title") };
  },
  parseHTML: () => [{ tag: "img[src]" }, { tag: "img[data-file]" }, { tag: "img[data-src]" }],
  renderHTML({ node: { attrs }, HTMLAttributes }) {
    const image = ["img", { ...HTMLAttributes, referrerpolicy: "no-referrer" }] as const;
    const isLink = typeof attrs.href === "string" && !isUnsafe(attrs.href);
    return isLink ? ["a", { href: attrs.href, title: attrs.linkTitle, rel: "noopener noreferrer" }, image] : image;
  },
});

const dataAttribute = (type: string, name: string) => ({
  types: [type],
  attributes: {
    [name]: {
      default: null,
      parseHTML: (node: HTMLElement) => node.getAttribute(`data-${name}`),
      renderHTML: (attrs: Record<string, unknown>) => (attrs[name] ? { [`data-${name}`]: attrs[name] } : {}),
    },
  },
});

/** A callout is a kind of quote, and a page's properties are a kind of table. */
const Kinds = Extension.create({
  name: "kinds",
  addGlobalAttributes: () => [dataAttribute("blockquote", "callout"), dataAttribute("table", "kind")],
});

const Highlight = Mark.create({ name: "highlight", parseHTML: () => [{ tag: "mark" }], renderHTML: () => ["mark", 0] });

export const CONTENT: Extensions = [
  // The binding provides undo. A trailing node would change a page when it is opened.
  StarterKit.configure({
    undoRedo: false,
    trailingNode: false,
    code: false,
    link: { openOnClick: false, defaultProtocol: "https", shouldAutoLink: isWrittenAddress },
  }),
  // By default, code cannot be bold or part of a link.
  Code.extend({ excludes: "code" }),
  Superscript,
  Subscript,
  Highlight,
  Kinds,
  Anchors,
  TaskList,
  TaskItem.configure({ nested: true }),
  TableKit.configure({ table: { renderWrapper: true } }),
  LinkedImage.configure({ inline: true, allowBase64: true }),
];

export const SCHEMA = getSchema(CONTENT);
