/** Escapes the signs that Markdown would take from commands, paths and names in pasted text. */
import type * as Md from "mdast";
import { isEmphasis, LOOKAHEAD } from "./emphasis.js";
import { nodesOf, type Prose, proseOf, replaceSpans, type Span, spanOf } from "./tree.js";

/** A backslash, and the sign that Markdown would take it to escape. */
const BACKSLASH = /\\([!-/:-@[-`{-~]?)/g;

const escaped = (signs: string): string => signs.replace(/./g, "\\$&");

/** Whether Markdown would give `sign` a meaning in `text`, if it followed `before` without a backslash. */
function needsEscape(sign: string, before: string, text: string): boolean {
  if (/[*`~]/.test(sign)) return text.indexOf(sign) !== text.lastIndexOf(sign);
  if (/[.)]/.test(sign)) return /^\d+$/.test(before);
  if (/[+-]/.test(sign)) return before === "";
  return /[_[\]<>#]/.test(sign);
}

/** One backslash that escapes nothing shows that its word is a path or a pattern. The word then keeps them all. */
function withBackslashes(text: string, { block }: Prose): string {
  const isCellBorder = (sign: string): boolean => sign === "|" && block.type === "tableCell";
  return text.replace(/\S+/g, (word, at: number) => {
    const isMarkup = ({ 1: sign = "", index }: RegExpExecArray): boolean => {
      // A shell continues a line with a backslash after a space. Markdown breaks it with one after a word.
      const isLineBreak = index > 0 && /[\r\n]/.test(text.charAt(at + index + 1));
      return isLineBreak || isCellBorder(sign) || needsEscape(sign, word.slice(0, index), text);
    };
    if ([...word.matchAll(BACKSLASH)].every(isMarkup)) return word;
    return word.replace(BACKSLASH, (signs, sign: string) => (isCellBorder(sign) ? signs : escaped(signs)));
  });
}

/** Returns the text with each backslash escaped that is no Markdown. `tree` is the parsed `source`. */
export const escapeBackslashes = (tree: Md.Root, source: string): string =>
  replaceSpans(source, proseOf(tree), withBackslashes);

/** The two delimiters of a node that Markdown reads as emphasis, if the node is none. Otherwise empty. */
export function falseDelimiters(node: Md.Nodes, source: string): Span[] {
  if (node.type !== "emphasis" && node.type !== "strong" && node.type !== "delete") return [];
  const { from, to } = spanOf(node);
  const length = node.type === "strong" || source.startsWith("~~", from) ? 2 : 1;
  const isMeant = isEmphasis({
    before: source.charAt(from - 1),
    delimiter: source.slice(from, from + length),
    // The delimiters of other emphasis can touch these, as in `***both***`.
    inner: source.slice(from + length, to - length).replace(/^__(?=.*__$)/s, ""),
    after: source.slice(to, to + LOOKAHEAD).replace(/^[*_]+/, ""),
  });
  if (isMeant) return [];
  return [
    { from, to: from + length },
    { from: to - length, to },
  ];
}

/** Returns the text with the delimiters escaped that are no emphasis. `tree` is the parsed `source`. */
export function escapeDelimiters(tree: Md.Root, source: string): string {
  const delimiters = nodesOf(tree).flatMap((node) => falseDelimiters(node, source));
  return replaceSpans(source, delimiters, escaped);
}
