/** Shows names so that different ones look different. A member or the exporter chooses them. */

import { bytesToHex } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";

const MAX_CHARACTERS = 64;
const FINGERPRINT_DIGITS = 16;
/** Characters without a shape, spaces that are easy to miss, and a backslash that would pass for an escape. */
const UNSEEN = /[\p{C}\p{Default_Ignorable_Code_Point}\u2800]|[^\S ]|^ | $|(?<= ) |\\(?=u\{)/gu;
const LIKE_LATIN = /[\p{sc=Cyrillic}\p{sc=Greek}]/gu;

const escaped = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16)}}`;

/** Writes out the characters that a reader could miss, or take for others. */
export function visible(name: string): string {
  const unmixed = (word: string): string => (/\p{sc=Latin}/u.test(word) ? word.replace(LIKE_LATIN, escaped) : word);
  const shown = name.replace(UNSEEN, escaped).replace(/\p{L}+/gu, unmixed);
  return name === name.normalize() ? shown : shown.replace(/\p{M}/gu, escaped);
}

/** Quotes keep a text from passing for the report's own words. */
export function quoted(text: string): string {
  const start = [...text.slice(0, 2 * MAX_CHARACTERS)].slice(0, MAX_CHARACTERS).join("");
  const shown = visible(start).replace(/"|\\(?!u\{)/g, "\\$&");
  return `"${shown}"${start === text ? "" : "…"}`;
}

/**
 * The name of a user, a lane or a file as a report shows it: in quotes, with invisible characters written out.
 * A name that is shortened or not plain ASCII is followed by a fingerprint, because another name could look the same.
 */
export function quotedName(name: string): string {
  if (name.length <= MAX_CHARACTERS && /^[ -~]*$/.test(name)) return quoted(name);
  const digest = bytesToHex(keccak256(new TextEncoder().encode(JSON.stringify(name))));
  return `${quoted(name)} #${digest.slice(0, FINGERPRINT_DIGITS)}`;
}
