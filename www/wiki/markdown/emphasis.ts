/**
 * Tells emphasis from the same signs in a formula, a file pattern or a name.
 * Typed and pasted text need not be Markdown, so these rules are stricter than CommonMark's.
 */

/** Text between two equal delimiters, such as `**`, and the text on each side of them. */
export interface Delimited {
  before: string;
  delimiter: string;
  inner: string;
  after: string;
}

/** The number of characters of `after` that `isEmphasis` reads. */
export const LOOKAHEAD = 2;

/** The rest of a name or a formula, as in `_private_name`, `*draft*.txt` and `2 *3*4`. */
const CONTINUATION = /^([./]?\w|[(*])/;

const count = (text: string, sign: string): number => text.split(sign).length - 1;

export function isEmphasis({ before, delimiter, inner, after }: Delimited): boolean {
  const startsInWord = /[a-z\d]$/i.test(before);
  const hasOuterSpace = inner !== inner.trim();
  const hasWord = /[\p{L}\p{N}\p{So}]/u.test(inner);
  const endsAsFolder = /[/\\]$/.test(inner);
  const endsInBrackets = count(inner, "(") > count(inner, ")");
  if (startsInWord || hasOuterSpace || !hasWord || endsAsFolder || endsInBrackets) return false;
  if (delimiter === "**" || delimiter === "~~") return true;
  // Python and C have names such as `__init__`.
  if (delimiter === "__" && /^\w+$/.test(inner)) return false;
  const startsAsPattern = /^[.,;:/\\)_=-]/.test(inner);
  return !startsAsPattern && !CONTINUATION.test(after);
}
