/** Splits text into search terms. */

/** Scripts written without spaces between words. */
const UNSPACED = /([\p{scx=Han}\p{scx=Hiragana}\p{scx=Katakana}\p{sc=Hangul}\p{sc=Thai}\p{sc=Lao}\p{sc=Khmer}]+)/u;
/** Latin, Greek and Cyrillic accents, and Hebrew and Arabic vowel points. Marks of other scripts change the word. */
const ACCENTS = /[\u0300-\u036f]|[\u05b0-\u05bd]|[\u064b-\u0652]/g;
/** Letters that Unicode does not decompose. */
const LETTERS: Record<string, string> = { ß: "ss", æ: "ae", œ: "oe", ø: "o", ł: "l", đ: "d", ı: "i", ς: "σ" };

/** Removes case, accents and differences of width. */
export function fold(text: string): string {
  const plain = text.normalize("NFKD").toLowerCase().replace(ACCENTS, "");
  return plain.replace(/[ßæœøłđıς]/g, (letter) => LETTERS[letter] ?? letter).normalize("NFC");
}

/** Words, and for unspaced scripts each character with its successor: no dictionary is needed to find a word. */
export function terms(text: string): string[] {
  const runs = (fold(text).match(/[\p{L}\p{N}\p{M}]+/gu) ?? []).flatMap((word) => word.split(UNSPACED));
  return runs
    .filter(Boolean)
    .flatMap((run) => (UNSPACED.test(run) ? [...run].map((first, at, all) => first + (all[at + 1] ?? "")) : run));
}

/** The range of `text` that matches the first of the folded `words` to occur in it. */
export function locate(text: string, words: readonly string[]): { from: number; to: number } | null {
  const folded = fold(text);
  const word = words.find((word) => folded.includes(word));
  if (!word) return null;
  // Folding changes lengths, so search for the longest prefix that folds to at most `length` characters.
  const offset = (length: number): number => {
    let [low, high] = [0, text.length];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (fold(text.slice(0, middle)).length <= length) low = middle;
      else high = middle - 1;
    }
    return low;
  };
  const at = folded.indexOf(word);
  return { from: offset(at), to: offset(at + word.length) };
}
