// @ts-check
// Reads the public structs and enums of Rust source, and compares two versions of them.
// Many types are declared in macros with their own syntax, which a Rust parser skips. This file therefore reads token trees.

/** @typedef {{ text: string, children: Token[] }} Token A bracket has its contents as children. */
/**
 * A struct with its public fields, an enum with its variants, or a variant with its fields.
 * If it is exhaustive, a program may list all members in a literal, a pattern or a `match`.
 * @typedef {{ name: string, members: string[], isExhaustive: boolean }} RustType
 */

/** A comment, a raw string, a string, a character, an arrow, a word or a sign. */
const TOKEN = /\/\/.*|\/\*[\s\S]*?\*\/|b?r(#*)"[\s\S]*?"\1|"(?:\\[\s\S]|[^"\\])*"|'(?:\\.|[^'\\])'|->|(?:r#)?\w+|\S/g;
/** This macro of `remuda-wire` makes every field public. */
const PUBLIC_FIELDS_MACRO = "object";

/** @type {(source: string) => Token[]} */
function tokenize(source) {
  /** @type {Token[]} */
  const top = [];
  const open = [top];
  for (const [text] of source.matchAll(TOKEN)) {
    if (/^\/[/*]/.test(text)) continue;
    const token = { text, children: [] };
    if (")]}".includes(text)) open.pop();
    else open.at(-1)?.push(token);
    if ("([{".includes(text)) open.push(token.children);
  }
  if (open.length !== 1) throw new Error(`Unbalanced brackets in the source that starts with: ${source.slice(0, 80)}`);
  return top;
}

/** Splits a list. The commas of generic arguments separate nothing. @type {(tokens: Token[], separator: string) => Token[][]} */
function split(tokens, separator) {
  /** @type {Token[][]} */
  const entries = [[]];
  let depth = 0;
  for (const token of tokens) {
    if (token.text === separator && depth === 0) entries.push([]);
    else entries.at(-1)?.push(token);
    const isInDiscriminant = depth === 0 && entries.at(-1)?.some(({ text }) => text === "=");
    if (token.text === "<" && !isInDiscriminant) depth += 1;
    if (token.text === ">" && !isInDiscriminant) depth -= 1;
  }
  return entries.filter((entry) => entry.length > 0);
}

/** @type {(entry: Token[]) => Token[]} */
const withoutAttributes = (entry) => (entry[0]?.text === "#" ? withoutAttributes(entry.slice(2)) : entry);

/** Whether the attributes before `tokens[index]` include `non_exhaustive`. @type {(tokens: Token[], index: number) => boolean} */
function isNonExhaustive(tokens, index) {
  if (tokens[index - 2]?.text !== "#") return false;
  return tokens[index - 1]?.children[0]?.text === "non_exhaustive" || isNonExhaustive(tokens, index - 2);
}

/** @type {(name: string, body: Token | undefined, traits: { isOpen: boolean, areAllPublic: boolean }) => RustType} */
function readFields(name, body, { isOpen, areAllPublic }) {
  const fields = split(body?.children ?? [], ",").map(withoutAttributes);
  const members = fields.flatMap((field, index) => {
    const isRestricted = ["crate", "super", "self", "in"].includes(field[1]?.children[0]?.text ?? "");
    const hasPub = field[0]?.text === "pub" && !isRestricted;
    if (!hasPub && !areAllPublic) return [];
    return body?.text === "(" ? String(index) : (field[hasPub ? 1 : 0]?.text ?? []);
  });
  return { name, members, isExhaustive: !isOpen && members.length === fields.length };
}

/** A macro's table ends each variant with a semicolon. @type {(body: Token[]) => Token[][]} */
const splitVariants = (body) => split(body, body.some(({ text }) => text === ";") ? ";" : ",");

/** @type {(name: string, entries: Token[][], isOpen: boolean) => RustType[]} */
function readEnum(name, entries, isOpen) {
  const members = [];
  const variants = [];
  for (const entry of entries) {
    const [variant, body] = withoutAttributes(entry);
    if (!variant) continue;
    const traits = { isOpen: isNonExhaustive(entry, entry.indexOf(variant)), areAllPublic: true };
    members.push(variant.text);
    variants.push(readFields(`variant ${name}::${variant.text}`, body, traits));
  }
  return [{ name: `enum ${name}`, members, isExhaustive: !isOpen }, ...variants];
}

/** In a macro's definition, the repetition `$(…)+` stands for the rows of its call. @type {(body: Token[], rows: Token[]) => Token[][]} */
function expandVariants(body, rows) {
  const start = body.findIndex(({ text }) => text === "$");
  if (start < 0) return splitVariants(body);
  return [body.slice(0, start), rows, body.slice(start + 3)].flatMap(splitVariants);
}

/** @type {(tokens: Token[], macro: { called?: string | undefined, defined?: string | undefined, rows: Token[] }) => RustType[]} */
function readItems(tokens, macro) {
  /** @type {(index: number) => string | undefined} */
  const textAt = (index) => tokens[index]?.text;
  return tokens.flatMap(({ text, children }, index) => {
    if (textAt(index - 3) === "macro_rules") {
      const call = tokens.find((_, at) => textAt(at - 2) === textAt(index - 1) && textAt(at - 1) === "!");
      return readItems(children, { defined: textAt(index - 1), rows: call?.children ?? [] });
    }
    if (text === "{") return readItems(children, { ...macro, called: textAt(index - 2) });
    const kind = textAt(index + 1);
    if (text !== "pub" || (kind !== "struct" && kind !== "enum")) return [];
    // A macro that takes a type's name may still have the members in its definition.
    const name = textAt(index + 2) === "$" ? `of ${macro.defined}!` : `${textAt(index + 2)}`;

    const header = tokens.slice(index);
    const end = header.findIndex((token) => "{;".includes(token.text));
    const body = header[end]?.text === "{" ? header[end] : header.slice(0, end).find((token) => token.text === "(");
    const isOpen = isNonExhaustive(tokens, index);
    if (kind === "enum") return readEnum(name, expandVariants(body?.children ?? [], macro.rows), isOpen);
    return readFields(`struct ${name}`, body, { isOpen, areAllPublic: macro.called === PUBLIC_FIELDS_MACRO });
  });
}

/** @type {(source: string) => RustType[]} */
export const readTypes = (source) => readItems(tokenize(source), { rows: [] });

/** @type {(released: RustType, today: RustType) => string | undefined} */
function breakingChange(released, today) {
  const lost = released.members.filter((member) => !today.members.includes(member));
  const added = today.members.filter((member) => !released.members.includes(member));
  if (lost.length > 0) return `It has lost ${lost.join(", ")}.`;
  if (!released.isExhaustive) return undefined;
  if (added.length > 0) return `It has gained ${added.join(", ")}.`;
  return today.isExhaustive ? undefined : "It has gained a private field or #[non_exhaustive].";
}

/**
 * Gives each released type the change that breaks its users, if there is one.
 * A type may move to another file, and modules may share a name. Each released type therefore needs its own match.
 * @type {(released: RustType[], todays: RustType[]) => { name: string, failure: string | undefined }[]}
 */
export function compareTypes(released, todays) {
  const unmatched = new Set(todays);
  // An opaque struct fits any struct of its name, so it chooses last.
  const ordered = [...released].sort((one, other) => other.members.length - one.members.length);
  return ordered.map((type) => {
    const candidates = [...unmatched].filter(({ name }) => name === type.name);
    const match = candidates.find((today) => !breakingChange(type, today));
    if (match) unmatched.delete(match);
    const today = match ?? candidates[0];
    return { name: type.name, failure: today ? breakingChange(type, today) : "It is gone." };
  });
}
