/** Replaces the wikilinks and embeds of imported pages with ordinary links and images, which the linker then points at their targets. */
import type { JSONContent } from "@tiptap/core";
import { descendants, isRelative, percentDecoded } from "../content/addresses.js";
import { imageType } from "../files/image-types.js";
import { WIKI_LINK } from "../markdown/nodes.js";
import type { Draft } from "./drafts.js";
import { addressBetween, nameOf } from "./paths.js";
import type { Report } from "./report.js";

/** Returns the path of the page or file that `name` means in a page. */
export type Lookup = (draft: Draft, name: string) => { path: string; isPage: boolean } | undefined;

const WEB = /^(https?:\/\/|mailto:)\S+$/i;
const SIZE = /^(\d{1,4})(?:x(\d{1,4}))?$/;

interface Target {
  href: string;
  isPage: boolean;
  isImage: boolean;
}

function locate(draft: Draft, written: string, lookup: Lookup): Target | undefined {
  if (WEB.test(written)) return { href: written, isPage: false, isImage: imageType(written) !== undefined };
  // A name such as `C# notes` can have a `#` of its own.
  const whole = lookup(draft, written);
  const [, name = "", anchor = ""] = whole ? ["", written] : (/^([^#]*)#?(.*)$/s.exec(written) ?? []);
  const found =
    whole ?? (name.trim() ? lookup(draft, name.trim()) : anchor ? { path: draft.path, isPage: true } : undefined);
  if (!found) return undefined;
  const href = addressBetween(draft.path, found.path) + (anchor && `#${encodeURIComponent(anchor.trim())}`);
  return { href, isPage: found.isPage, isImage: !found.isPage && imageType(found.path) !== undefined };
}

/** Obsidian writes `description|300x200` after an image, and GitHub `alt=description|width=300px`. */
function imageOptions(options: string[]): Record<string, string | number | null> {
  const attrs: Record<string, string | number | null> = {};
  for (const option of options) {
    const [, width, height] = SIZE.exec(option) ?? /^width=(\d{1,4})(?:px)?$/.exec(option) ?? [];
    if (width) Object.assign(attrs, { width: Number(width), height: height ? Number(height) : null });
    else if (!/^((height|align|width)=|(frame|float)$)/.test(option)) attrs.alt = option.replace(/^alt=/, "");
  }
  return attrs;
}

function replace(draft: Draft, { attrs = {}, marks = [] }: JSONContent, lookup: Lookup, report: Report): JSONContent {
  const { written, parts } = attrs as { written: string; parts: [string, ...string[]] };
  const [isEmbed, { tool, isGuessed }] = [written.startsWith("!"), draft.origin];
  // Obsidian writes `[[page|label]]`, and GitHub `[[label|page]]`.
  const forwards = { name: parts[0], rest: parts.slice(1) };
  const backwards = { name: parts.at(-1) ?? "", rest: parts.slice(0, -1) };
  const orders =
    (tool === "obsidian" && !isGuessed) || isEmbed
      ? [forwards]
      : tool === "github"
        ? [backwards, forwards]
        : [forwards, backwards];
  for (const { name, rest } of orders) {
    const target = locate(draft, name, lookup);
    if (!target) continue;
    if (target.isImage && (isEmbed || tool === "github" || rest.some((option) => option.startsWith("alt="))))
      return {
        type: "image",
        attrs: { src: target.href, alt: nameOf(name).replace(/\.\w+$/, ""), ...imageOptions(rest) },
      };
    if (isEmbed && target.isPage) report.note(draft.path, `The embed ${written} became a link.`);
    const label =
      (isEmbed && SIZE.test(rest.join()) ? "" : rest.join("|")) ||
      (WEB.test(name) ? name : name.replace(/^#/, "").replace(/#(?! )/g, " > "));
    const link = { type: "link", attrs: { href: target.href } };
    return { type: "text", text: label || name, marks: [...marks.filter(({ type }) => type !== "link"), link] };
  }
  report.note(
    draft.path,
    `The link ${written} leads nowhere, and is kept as text. No imported page or file has that name.`,
  );
  return { type: "text", text: written, marks };
}

/** Obsidian also embeds pages and documents with Markdown's image syntax, and reads a size from the description. */
function embed(draft: Draft, image: JSONContent, lookup: Lookup): JSONContent {
  const [src, alt] = [String(image.attrs?.src), String(image.attrs?.alt ?? "")];
  const target = isRelative(src) ? locate(draft, percentDecoded(src), lookup) : undefined;
  if (target && !target.isImage) {
    const marks = [{ type: "link", attrs: { href: target.href } }];
    return { type: "text", text: alt || nameOf(percentDecoded(src)), marks };
  }
  const hasSize = draft.origin.tool === "obsidian" && SIZE.test(alt.split("|").at(-1) ?? "");
  return hasSize ? { ...image, attrs: { ...image.attrs, alt: "", ...imageOptions(alt.split("|")) } } : image;
}

export function resolveWikiLinks(draft: Draft, lookup: Lookup, report: Report): void {
  if (draft.origin.tool === "export") return;
  for (const parent of descendants({ content: draft.blocks })) {
    for (const [at, node] of parent.content?.entries() ?? []) {
      if (node.type === WIKI_LINK) parent.content?.splice(at, 1, replace(draft, node, lookup, report));
      else if (node.type === "image") parent.content?.splice(at, 1, embed(draft, node, lookup));
    }
  }
}
