/** Reads the line of keys that `remuda export` prints, for the auditor's page and for the commands. */
import { invalid } from "../verify/bytes.js";

/** The member of a trust root for each flag. */
const FLAGS = {
  "provider-key": "providerKey",
  authority: "authority",
  "erasure-key": "erasureKey",
  stream: "streamId",
  chain: "chainId",
  context: "context",
} as const;

type Flag = keyof typeof FLAGS;
type Keys = Partial<Record<(typeof FLAGS)[Flag], string>>;

/** The flags of the printed line. Their values have 64 hex digits, so a value's end is known wherever the line breaks. */
const PRINTED: Flag[] = ["stream", "provider-key", "authority", "erasure-key"];

/**
 * A character that a mail or an editor adds: white space, a reply's `>`, the `=` of a soft line break, or an invisible one.
 * A shell turns the byte order mark of UTF-16 into U+FFFD. NUL separates a command's arguments.
 */
const FILLER = String.raw`[\s>=\p{Cf}\uFFFD\0]`;
const GAP = `${FILLER}*`;
/** Word processors turn two hyphens into a dash. */
const DASHES = `(?:-${GAP}-|[–—])`;
const QUOTES = "\"'`‘’“”";
const CLOSING = `[.,;:!)${QUOTES}]`;

const NAME = PRINTED.map((flag) => [...flag].join(GAP)).join("|");
const DIGITS = String.raw`(?:${GAP}[\da-fA-F]){64}`;
/** A value that goes on, such as a file's name, is no key. */
const END = `${CLOSING}*(?=$|${FILLER}|${DASHES})`;
const MAILED_KEY = new RegExp(`${DASHES}${GAP}(${NAME})${GAP}[${QUOTES}]?(?:0x)?(${DIGITS})${END}`, "gu");
const FILLERS = new RegExp(FILLER, "gu");
const RESTORED_KEY = new RegExp(String.raw`--(?:${PRINTED.join("|")})=[\da-fA-F]{64}`, "g");
const ANY_FLAG = new RegExp(
  String.raw`--(${Object.keys(FLAGS).join("|")})(?![\w-])[=\s]*["']?((?!--)[^\s"']*[^\s"'.,;])?`,
  "g",
);

const withoutFillers = (text: string): string => text.replace(FILLERS, "");

/** Rewrites each printed key as `--flag=digits`, and leaves the other text alone. */
function restore(text: string): string {
  return text.replace(MAILED_KEY, (_, flag, digits) => `--${withoutFillers(flag)}=${withoutFillers(digits)} `);
}

/** Whether a text is meant as a line of keys. `parseKeyLine` may still refuse it. */
export function hasKeyLine(text: string): boolean {
  return /--provider-key[=\s]/.test(restore(text));
}

/**
 * Reads the trust root in the last line of `remuda export`. It ignores other text, line breaks and closing punctuation.
 * Throws `client/invalid-argument` if `--provider-key` is missing, or if a flag has no value or two values.
 */
export function parseKeyLine(text: string): Keys {
  const keys: Keys = {};
  for (const [, flag, value] of restore(text).matchAll(ANY_FLAG)) {
    const name = FLAGS[flag as Flag];
    if (!value) throw invalid(`--${flag} has no value. Copy the whole line`);
    if ((keys[name] ?? value) !== value) throw invalid(`--${flag} has two values. Give the line of one stream`);
    keys[name] = value;
  }
  if (!keys.providerKey) throw invalid("the line has no --provider-key. Give the last line of `remuda export`");
  return keys;
}

/** Makes each key one argument of a command, wherever a shell has split the line. The other arguments stay. */
export function restoreKeyArguments(args: string[]): string[] {
  if (args.length === 0) return args;
  const restored = restore(args.join("\0")).split("\0");
  return restored.flatMap((argument) => {
    const otherText = withoutFillers(argument.replace(RESTORED_KEY, ""));
    const keys = argument.match(RESTORED_KEY) ?? [];
    const isOfLine = otherText === "" ? argument !== "" : otherText === "." && keys.length > 0;
    return isOfLine ? keys : [argument];
  });
}

/** Whether an argument of `restoreKeyArguments`'s result is a lone full stop directly after a key. */
export function isStopAfterKey(args: string[], index: number): boolean {
  const followsKey = args[index - 1]?.search(RESTORED_KEY) === 0;
  return followsKey && withoutFillers(args[index] ?? "") === ".";
}
