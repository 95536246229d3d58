/** Reads an exported wiki page through the wiki's own layout, without its editor. */

import { type Box, type Run, runsIn } from "remuda/tiptap/internal";
import * as Y from "yjs";
import { layoutOf, pageOf } from "../wiki/layout.js";
import { COMMENTS, TEXT } from "../wiki/names.js";

const OTHER_ELEMENTS = ["tableRow", "tableHeader", "tableCell", "image", "hardBreak"];

export interface Span {
  text: string;
  marks: string[];
  /** The address of a link. */
  href: string;
}

export interface Block {
  type: string;
  spans: Span[];
  children: Block[];
  isChecked: boolean;
  /** The first number of an ordered list. */
  start: number;
  colspan: number;
  rowspan: number;
}

export interface WikiPage {
  blocks: Block[];
  comments: string[];
}

/** Undefined for any other document. The report then says that its structure is unknown. */
export function readWikiPage(doc: Y.Doc): WikiPage | undefined {
  try {
    if (!isPage(doc)) return undefined;
    const comments = doc
      .getArray(COMMENTS)
      .toArray()
      .flatMap((it) => (it instanceof Y.Map ? commentOf(it) : []));
    return { blocks: layoutOf(doc).root.children.map(blockOf), comments };
  } catch (thrown) {
    // A member can store values of any type and depth. The wiki cannot show such a page either.
    if (thrown instanceof TypeError || thrown instanceof RangeError) return undefined;
    throw thrown;
  }
}

/** An imported page has only its text and its comments, until somebody edits it. */
function isPage(doc: Y.Doc): boolean {
  const roots = [...doc.share.keys()];
  const isEdited = roots.some((name) => ["nodes", "typists", "versions"].includes(name));
  if (!roots.includes(TEXT) || !(isEdited || roots.every((name) => name === TEXT || name === COMMENTS))) return false;
  return doc.getXmlFragment(TEXT).toArray().every(isKnownElement);
}

function isKnownElement(node: unknown): boolean {
  if (!(node instanceof Y.XmlElement)) return false;
  const isKnown =
    pageOf(node.doc as Y.Doc).kinds.of(node.nodeName) !== undefined || OTHER_ELEMENTS.includes(node.nodeName);
  return isKnown && node.toArray().every((child) => child instanceof Y.XmlText || isKnownElement(child));
}

function blockOf(box: Box): Block {
  const { type, fields } = box;
  return {
    type,
    spans: box.kind === "text" ? spansOf(runsIn(box)) : [],
    children: box.children.map(blockOf),
    isChecked: Boolean(fields["@checked"]),
    start: Number(fields["@start"] ?? 1),
    colspan: Number(fields["@colspan"] ?? 1),
    rowspan: Number(fields["@rowspan"] ?? 1),
  };
}

function spansOf(runs: Run[]): Span[] {
  const spans: Span[] = [];
  for (const run of runs.filter(({ text }) => text)) {
    const marks = Object.keys(run.marks).filter((name) => run.marks[name]);
    const href = String((run.marks.link as { href?: unknown } | null | undefined)?.href ?? "");
    const last = spans.at(-1);
    if (last?.href === href && last.marks.join() === marks.join()) last.text += textOf(run);
    else spans.push({ text: textOf(run), marks, href });
  }
  return spans;
}

/** The auditor loads no picture, because that would tell its host about the audit. */
function textOf({ text, node }: Run): string {
  if (node?.type === "image") return `[picture${node.attrs?.alt ? `: ${node.attrs.alt}` : ""}]`;
  return node ? "\n" : text;
}

function commentOf(comment: Y.Map<unknown>): string {
  const { name, text, quote, isDone, replyTo } = comment.toJSON();
  const about = quote ? ` on ${JSON.stringify(quote)}` : "";
  const kind = replyTo ? (isDone ? "Resolved reply" : "Reply") : isDone ? "Resolved comment" : "Comment";
  return `${kind}${about}, under the unverified name ${JSON.stringify(name)}: ${text}`;
}
