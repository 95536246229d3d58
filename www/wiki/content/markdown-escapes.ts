/** Escapes that the editor's Markdown writer lacks. Without them, exported text would be read back as formatting. */
import { Extension, type JSONContent } from "@tiptap/core";

const BLOCK_START = /^\s*(\d+(?=[.)](?:\s|$))|(?=#+(?:\s|$)|[-+]\s|[-=]+\s*$|\|))(.*)$/s;

/** Markdown that is written as it is. */
export const RawMarkdown = Extension.create({ name: "raw", renderMarkdown: ({ attrs }) => attrs?.markdown });

const raw = (markdown: string): JSONContent => ({ type: "raw", attrs: { markdown } });
const escapeUrl = (url: string): string => url.replace(/[ ()<>]/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`);
const escapeLabel = (label: string | null): string | undefined => label?.replace(/[\\[\]"]/g, "\\$&");

function codeBlock({ attrs, content = [] }: JSONContent): JSONContent {
  const code = content.map(({ text }) => text).join("");
  const fence = "`".repeat([...code.matchAll(/`+/g)].reduce((length, [run]) => Math.max(length, run.length + 1), 3));
  return raw(`${fence}${attrs?.language ?? ""}\n${code}\n${fence}`);
}

export function withEscapes(node: JSONContent): JSONContent {
  const { type, attrs = {}, marks, content } = node;
  if (type === "codeBlock") return codeBlock(node);
  if (type === "image") {
    return {
      type,
      attrs: { src: escapeUrl(attrs.src ?? ""), alt: escapeLabel(attrs.alt), title: escapeLabel(attrs.title) },
    };
  }
  const escapedMarks = marks?.map((mark) =>
    mark.attrs?.href
      ? { ...mark, attrs: { href: escapeUrl(mark.attrs.href), title: escapeLabel(mark.attrs.title) } }
      : mark,
  );
  const children = content?.flatMap((child, index) => {
    const startsLine = type === "paragraph" && (index === 0 || content[index - 1]?.type === "hardBreak");
    const [, number, text] = (startsLine && !child.marks && child.text?.match(BLOCK_START)) || [];
    return text ? [raw(`${number}\\`), { ...child, text }] : withEscapes(child);
  });
  return { ...node, ...(escapedMarks && { marks: escapedMarks }), ...(children && { content: children }) };
}
