/** Ranks pages by scanning a list of each page's terms. Unlike an inverted index, the lists need no building after a reload. */
import SearchableMap from "minisearch/SearchableMap";
import { terms } from "./terms.js";

/** The terms of a page's title and text, as `countTerms` writes them. */
export interface Candidate {
  title: string;
  terms: string;
}

export interface Ranked<T> {
  page: T;
  score: number;
  /** The terms that matched, best first for each word of the query. */
  words: string[];
}

const WEIGHTS = { title: 4, terms: 1, prefix: 0.4, typo: 0.3 };
/** A word may have one typo for each this many letters. */
const LETTERS_PER_TYPO = 5;
const MAX_TYPOS = 3;

/** Returns ` term:count` for each term of the text. */
export function countTerms(text: string): string {
  const counts = new Map<string, number>();
  for (const term of terms(text)) counts.set(term, (counts.get(term) ?? 0) + 1);
  return Array.from(counts, ([term, count]) => ` ${term}:${count}`).join("");
}

/** The pages that have every word of the query, whole, as the start of a term, or with a typo. The best is first. */
export function rank<T extends Candidate>(pages: readonly T[], query: string): Ranked<T>[] {
  const words = [...new Set(terms(query))];
  let ranked = words.length === 0 ? [] : pages.map((page): Ranked<T> => ({ page, score: 0, words: [] }));
  for (const word of words) {
    const find = matcher(word);
    ranked = ranked.filter((entry) => {
      const found = (["terms", "title"] as const).flatMap((field) => {
        const { term, weight } = find(entry.page[field]);
        // Of two fields with the word, the shorter is more about it.
        entry.score += WEIGHTS[field] * weight * (1 + 1 / Math.log2(2 + entry.page[field].length));
        return term || [];
      });
      entry.words.push(...found);
      return found.length > 0;
    });
  }
  return ranked.sort((left, right) => right.score - left.score);
}

/** The function returns the term of a list that matches `word` best. */
function matcher(word: string): (list: string) => { term: string; weight: number } {
  const typos = word.length < LETTERS_PER_TYPO ? 0 : Math.min(MAX_TYPOS, Math.round(word.length / LETTERS_PER_TYPO));
  // With one more piece than typos, a matching term has one piece unchanged.
  const cut = (piece: number): number => Math.round((piece * word.length) / (typos + 1));
  const pieces = Array.from({ length: typos + 1 }, (_, at) => (at === 0 ? " " : "") + word.slice(cut(at), cut(at + 1)));
  const [wanted, known] = [SearchableMap.from([[word, true]]), new Map([[word, 1]])];
  const closeness = (term: string): number => {
    const value =
      known.get(term) ?? (term.startsWith(word) ? WEIGHTS.prefix : wanted.fuzzyGet(term, typos).size * WEIGHTS.typo);
    known.set(term, value);
    return value;
  };
  return (list) => {
    let best = { term: "", weight: 0 };
    for (const piece of pieces) {
      for (let at = list.indexOf(piece); at >= 0; at = list.indexOf(piece, at + 1)) {
        const from = list.lastIndexOf(" ", at) + 1;
        const to = list.indexOf(":", from);
        const [term, count] = [list.slice(from, to), Number.parseInt(list.slice(to + 1, to + 9), 10)];
        if (!term.startsWith(word) && Math.abs(term.length - word.length) > typos) continue;
        const weight = (closeness(term) * count) / (count + 1);
        if (weight > best.weight) best = { term, weight };
      }
    }
    return best;
  };
}
