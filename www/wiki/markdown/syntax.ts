/** Parser extensions for the inline syntax of other tools: wikilinks, formulas and the tags of templates. */
import type * as Md from "mdast";
import type { Handle, Extension as TreeExtension } from "mdast-util-from-markdown";
import type { Construct, Extension, State } from "micromark-util-types";

type Kind = "wikiLink" | "formula" | "templateTag";

/** Text between delimiters, in which Markdown has no meaning. `value` includes the delimiters. */
export interface Verbatim extends Md.Literal {
  type: "verbatim";
  kind: Kind;
}

declare module "mdast" {
  interface PhrasingContentMap {
    verbatim: Verbatim;
  }
  interface RootContentMap {
    verbatim: Verbatim;
  }
}

declare module "micromark-util-types" {
  interface TokenTypeMap extends Record<Kind | "verbatimText", string> {}
}

interface Rule {
  kind: Kind;
  open: string;
  close: string;
  /** A character that cannot be inside. */
  stop?: RegExp;
  /** `next` is the character after the closing delimiter. `labels` are those of the file's link definitions. */
  accepts?(inner: string, next: string, labels: string[]): boolean;
}

/** Bounds the search for a closing delimiter. */
const MAX_LENGTH = 5_000;

/** `[[1]](address)` and `[[label]]` with a definition are CommonMark links. */
const isWikiLink: Rule["accepts"] = (inner, next, labels) =>
  /^[^\]]+$/.test(inner) && inner.trim() !== "" && next !== "(" && !labels.includes(inner.trim().toUpperCase());

const WIKI_LINKS: Rule[] = ["[[", "![["].map((open) => ({
  kind: "wikiLink",
  open,
  close: "]]",
  stop: /[[\n]/,
  accepts: isWikiLink,
}));

const TEMPLATE_TAGS: Rule[] = [
  { kind: "templateTag", open: "{%", close: "%}", stop: /`/ },
  { kind: "templateTag", open: "{{", close: "}}", stop: /`/ },
];

/** Outside Obsidian, a `$` can also start a variable. A formula there needs a backslash, as TeX's commands have. */
function formulas(isObsidian: boolean): Rule[] {
  const isTex = (inner: string): boolean => isObsidian || /\\./.test(inner);
  // Prices such as `$5 and $6` are no formula.
  const isInline: Rule["accepts"] = (inner, next) => isTex(inner) && /^\S(.*\S)?$/.test(inner) && !/\d/.test(next);
  return [
    { kind: "formula", open: "$$", close: "$$", accepts: isTex },
    { kind: "formula", open: "$", close: "$", stop: /[\n`]/, accepts: isInline },
  ];
}

/** The parser gives negative codes to line ends (below -2) and tabs. */
const characterOf = (code: number | null): string =>
  code === null ? "" : code < -2 ? "\n" : code < 0 ? " " : String.fromCharCode(code);

function construct({ kind, open, close, stop, accepts }: Rule): Construct {
  return {
    name: kind,
    tokenize(effects, ok, nok) {
      let [text, isInLine] = ["", false];
      const step: State = (code) => {
        const character = characterOf(code);
        if (text.length >= open.length + close.length && text.endsWith(close)) {
          const inner = text.slice(open.length, -close.length);
          if (accepts && !accepts(inner, character, this.parser.defined)) return nok(code);
          effects.exit("verbatimText");
          effects.exit(kind);
          return ok(code);
        }
        const fits = text.length < open.length ? character === open[text.length] : !stop?.test(character);
        if (!fits || code === null || text.length > MAX_LENGTH) return nok(code);
        if (!text) effects.enter(kind);
        text += character;
        if (character === "\n") {
          if (isInLine) effects.exit("verbatimText");
          effects.enter("lineEnding");
          effects.consume(code);
          effects.exit("lineEnding");
        } else {
          if (!isInLine) effects.enter("verbatimText");
          effects.consume(code);
        }
        isInLine = character !== "\n";
        return step;
      };
      return step;
    },
  };
}

export function verbatimSyntax(isObsidian: boolean): Extension {
  const text: Record<number, Construct[]> = {};
  for (const rule of [...WIKI_LINKS, ...TEMPLATE_TAGS, ...formulas(isObsidian)]) {
    const first = rule.open.charCodeAt(0);
    text[first] = [...(text[first] ?? []), construct(rule)];
  }
  return { text };
}

const enter: Handle = function (token) {
  this.enter({ type: "verbatim", kind: token.type as Kind, value: this.sliceSerialize(token) }, token);
};

const exit: Handle = function (token) {
  this.exit(token);
};

export const VERBATIM_NODES: TreeExtension = {
  enter: { wikiLink: enter, formula: enter, templateTag: enter },
  exit: { wikiLink: exit, formula: exit, templateTag: exit },
};
