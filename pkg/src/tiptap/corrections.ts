/** An undone move takes along the words that teammates have written in the moved text. */
import { causalityOf } from "./causality.js";
import { type Change, type Edit, textsOf } from "./edit.js";
import { type Char, keyOf, type Run, slice } from "./stored.js";
import { StrayNodes } from "./strays.js";

/** Call it after the `undone` changes were reverted. `live` has the page's characters by the key of their origin. */
export function returnCorrections(edit: Edit, undone: readonly Change[], live: Map<string, Char>): void {
  const inserted = textsOf(undone, "insert").flat();
  const pasted = new Set(inserted.flatMap(({ id, origin }) => (live.has(keyOf(origin)) ? keyOf(id) : [])));
  if (pasted.size === 0) return;
  const strays = new StrayNodes(edit.stored.nodes);
  const isShown = (char: Char): boolean =>
    char.text !== "" && !strays.of(char)?.isHidden && live.has(keyOf(char.origin));

  for (const { runs } of edit.stored.segments) {
    let previous: Char | undefined;
    let words: Char[] = [];
    const move = (): void => {
      const place = previous && live.get(keyOf(previous.origin));
      if (!place || words.length === 0) return;
      const copies = words.map((char) => ({ ...char, source: char.id }));
      edit.delete(words);
      edit.insert(edit.beside(place.id, "after"), copies);
    };
    for (const char of runs.flatMap(allChars)) {
      if (pasted.has(keyOf(char.id))) {
        move();
        previous = char;
        words = [];
      } else if (previous && isShown(char) && isLater(edit, char, previous)) words.push(char);
    }
    // Words after the moved text belong to it only if they have replaced its end.
    if (previous && !previous.text) move();
  }
}

/** The deleted ones too. */
const allChars = (run: Run): Char[] => Array.from({ length: run.length }, (_, at) => slice(run, at, at + 1));

const isLater = ({ page }: Edit, char: Char, pasted: Char): boolean =>
  char.origin.client !== pasted.id.client && !causalityOf(page).hadSeen(pasted.id, char.id);
