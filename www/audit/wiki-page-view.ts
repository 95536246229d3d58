/** Draws an exported wiki page. It makes no link and loads nothing. */
import { element } from "../shared/dom.js";
import type { Block, Span, WikiPage } from "./wiki-page.js";

type Tags = Record<string, keyof HTMLElementTagNameMap>;

const BLOCKS: Tags = {
  paragraph: "p",
  heading: "h3",
  codeBlock: "pre",
  blockquote: "blockquote",
  horizontalRule: "hr",
  bulletList: "ul",
  orderedList: "ol",
  taskList: "ul",
  listItem: "li",
  table: "table",
  tableRow: "tr",
  tableHeader: "th",
  tableCell: "td",
};
const MARKS: Tags = {
  bold: "b",
  italic: "i",
  underline: "u",
  strike: "s",
  code: "code",
  highlight: "mark",
  superscript: "sup",
  subscript: "sub",
};

export function wikiPageView({ blocks, comments }: WikiPage): HTMLElement {
  const notes = comments.map((text) => element("p", { class: "fine" }, text));
  return element("div", { class: "user-text wiki-page" }, ...blocks.map(blockView), ...notes);
}

function blockView({ type, spans, children, isChecked, start, colspan, rowspan }: Block): HTMLElement {
  const content = [...spans.flatMap(spanView), ...children.map(blockView)];
  if (type === "taskItem") {
    const tick = element("span", { role: "img", "aria-label": isChecked ? "Done" : "Not done" }, isChecked ? "☑" : "☐");
    return element("li", { class: "task" }, tick, element("div", {}, ...content));
  }
  const view = element(BLOCKS[type] ?? "div", spans.length > 0 ? { dir: "auto" } : {}, ...content);
  if (view instanceof HTMLOListElement) view.start = start;
  if (view instanceof HTMLTableCellElement) Object.assign(view, { colSpan: colspan, rowSpan: rowspan });
  return view;
}

function spanView({ text, marks, href }: Span): (HTMLElement | string)[] {
  let view: HTMLElement | string = text;
  for (const [name, tag] of Object.entries(MARKS)) if (marks.includes(name)) view = element(tag, {}, view);
  return href && href !== text ? [view, element("small", {}, ` <${href}>`)] : [view];
}
