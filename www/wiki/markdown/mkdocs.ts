/** Recognises the lines with which MkDocs starts a note or a tab. */

/** `!!! note "Title"`. With `???`, the note can be folded. Words before the title are classes. */
const NOTE = /^(?:!!!|\?\?\?\+?)\s*(?:([\p{L}\d_-]{1,40}):?(?:\s+|$|(?="))|(?="))(.*)$/u;
const TITLE = /^(?:[\w-]+\s+)*["'“](.*)["'”]$/;
const TAB = /^===[!+]{0,2}\s*["'“](.*)["'”]$/;
/** `/// note | Title`, which ends at the same slashes. */
const BLOCK = /^(\/{3,})\s*([\w-]{1,40})\s*(?:\|\s*(.*))?$/;
/** These blocks only group their content. */
const GROUPS = /^(tab|html|define|(\w+-)?caption)$/;
const ICON = /:(?:material|fontawesome|octicons|simple|lucide)-([\w-]+):(?:\{[^{}]*\})?/g;

export const BODY_INDENT = 4;
/** The settings below the first line of a `///` block. */
export const BLOCK_OPTION = /^ {4,}(type|open|new|select|attrs):\s/;

export interface Opening {
  /** Empty for a tab. */
  callout: string;
  title: string;
  /** The line that ends it. Empty if it ends with its indentation. */
  end: string;
}

/** The wiki lacks the theme's icons. A title that has nothing else gets their names. */
const withoutIcons = (title: string): string => title.replace(ICON, "").trim() || title.replace(ICON, "$1");

/** `hasBody` tells whether an indented line follows. Without one, `!!! do not touch !!!` is an exclamation. */
export function mkdocsOpening(text: string, hasBody: () => boolean): Opening | null {
  const [tab, label = ""] = TAB.exec(text) ?? [];
  if (tab) return { callout: "", title: withoutIcons(label), end: "" };
  const [, end, name = "", argument = ""] = BLOCK.exec(text) ?? [];
  if (end) {
    const callout = GROUPS.test(name) ? "" : name.replace(/^admonition$/, "note");
    return { callout, title: name === "html" ? "" : withoutIcons(argument), end };
  }
  const [note, callout = "note", rest = ""] = NOTE.exec(text) ?? [];
  const title = TITLE.exec(rest)?.[1];
  if (!note || (rest && title === undefined && !hasBody())) return null;
  return { callout, title: withoutIcons(title ?? rest.replace(/^(inline( end)?|annotate)$/, "")), end: "" };
}

/** Turns the tabs in the first `columns` of a line's indentation into spaces. */
export function expandIndent(line: string, columns = Infinity): string {
  let width = 0;
  let at = 0;
  for (; width < columns && (line[at] === " " || line[at] === "\t"); at++)
    width += line[at] === " " ? 1 : BODY_INDENT - (width % BODY_INDENT);
  return " ".repeat(width) + line.slice(at);
}
