/**
 * A page's title, which merges like any text.
 *
 * The field `title` is a string, as in earlier releases. Two members could not both replace it with a `Y.Text`, so it stays,
 * and further fields hold the edits to it: `ID + OFFSET CLIENT` is text inserted at an offset, and `ID - FROM TO` is a deletion.
 * `ID` is the Yjs id of the string, so a rename by an earlier release replaces the whole title.
 * If concurrent edits of one place would run together, one member's whole title shows instead.
 */
import * as Y from "yjs";
import { isConflict, type Proposal, proposalsIn } from "./title-proposals.js";

interface Letter {
  /** Stays the same through all edits. */
  key: string;
  char: string;
  /** Its offset in the string, or the offset at which its text was inserted. */
  offset: number;
  inserted?: { text: Y.Text; index: number };
}

/** Letters of scripts that have spaces between words. */
const WORD = /[\p{Cased}\p{N}\p{M}\p{sc=Arabic}\p{sc=Hebrew}]/u;

export class Title {
  /** The titles of a conflict. The first one shows. */
  readonly rivals: Proposal[];
  readonly #id: string;
  readonly #letters: Letter[] = [];

  constructor(private readonly fields: Y.Map<unknown>) {
    const { client = 0, clock = 0 } = fields._map.get("title")?.lastId ?? {};
    this.#id = `${client.toString(36)}.${clock.toString(36)}`;
    const keys = [...fields.keys()].filter((key) => key.startsWith(`${this.#id} `)).sort();
    const edits = keys.map((key) => key.split(" "));
    const base = String(fields.get("title") ?? "");
    for (let offset = 0; offset <= base.length; offset++) {
      for (const key of keys) if (key.startsWith(`${this.#id} + ${offset} `)) this.#read(fields.get(key), offset);
      const isDeleted = edits.some(
        ([, kind, from, to]) => kind === "-" && Number(from) <= offset && offset < Number(to),
      );
      if (offset < base.length && !isDeleted)
        this.#letters.push({ key: String(offset), char: base.charAt(offset), offset });
    }
    const proposals = proposalsIn(fields, this.#id);
    this.rivals = isConflict(this.#merged, proposals) ? proposals : [];
  }

  get text(): string {
    return this.rivals[0]?.text ?? this.#merged;
  }

  get #merged(): string {
    return this.#letters.map(({ char }) => char).join("");
  }

  /** Where a caret of the `earlier` title is in this one. */
  follow(earlier: Title, caret: number): number {
    if (this.rivals.length + earlier.rivals.length > 0)
      return this.text === earlier.text ? Math.min(caret, this.text.length) : this.text.length;
    const before = new Set(earlier.#letters.slice(0, caret).map(({ key }) => key));
    return this.#letters.map(({ key }) => before.has(key)).lastIndexOf(true) + 1;
  }

  /** Call it once, in a transaction. The field that was edited showed the title `shown`. `caret` is the end of the new text. */
  change(title: string, caret = 0, shown: Title = this): void {
    if (title === shown.text) return;
    if (this.rivals.length + shown.rivals.length > 0) this.#replace(0, 0, title, this);
    else {
      const [from, tail] = commonEnds(shown.text, title, caret);
      this.#replace(from, tail, title.slice(from, title.length - tail), shown);
    }
    for (const { key } of proposalsIn(this.fields, this.#id)) this.fields.delete(key);
    this.fields.set(`${this.#id} = ${this.fields.doc?.clientID.toString(36)}`, new Title(this.fields).text);
  }

  /** Keeps the first `from` and the last `tail` letters of `shown`. */
  #replace(from: number, tail: number, added: string, shown: Title): void {
    const keys = new Set(shown.#letters.slice(from, shown.#letters.length - tail).map(({ key }) => key));
    const gone = this.#letters.filter(({ key }) => keys.has(key)).reverse();
    for (const { inserted } of gone) inserted?.text.delete(inserted.index, 1);
    const offsets = gone.flatMap(({ inserted, offset }) => (inserted ? [] : offset));
    if (offsets[0] !== undefined) this.fields.set(`${this.#id} - ${offsets.at(-1)} ${offsets[0] + 1}`, true);
    if (!added) return;
    const { inserted, offset = -1 } = (from > 0 && this.#letters[this.follow(shown, from) - 1]) || {};
    if (inserted) inserted.text.insert(inserted.index + 1, added);
    else this.#textAt(offset + 1).insert(0, added);
  }

  #textAt(offset: number): Y.Text {
    const prefix = `${this.#id} + ${offset} `;
    const [first = prefix + this.fields.doc?.clientID.toString(36)] = [...this.fields.keys()]
      .filter((key) => key.startsWith(prefix))
      .sort();
    const known = this.fields.get(first);
    return known instanceof Y.Text ? known : this.fields.set(first, new Y.Text());
  }

  #read(text: unknown, offset: number): void {
    if (!(text instanceof Y.Text)) return;
    let index = 0;
    for (let item = text._start; item; item = item.right) {
      if (item.deleted || !(item.content instanceof Y.ContentString)) continue;
      for (const [at, char] of item.content.str.split("").entries())
        this.#letters.push({
          key: `${item.id.client}.${item.id.clock + at}`,
          char,
          offset,
          inserted: { text, index: index++ },
        });
    }
  }
}

/** The lengths of the start and the end that an edit has kept. */
function commonEnds(old: string, now: string, caret: number): [head: number, tail: number] {
  const [before, after] = [[...old], [...now]];
  const shorter = Math.min(before.length, after.length);
  // After a paste over the whole title, the caret says nothing about the edit.
  const isInsertion = old.startsWith(now.slice(0, Math.max(0, caret - Math.max(0, now.length - old.length))));
  const mostTail = isInsertion ? Math.min(shorter, [...now.slice(caret)].length) : shorter;
  let [head, tail] = [0, 0];
  while (tail < mostTail && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  while (head + tail < shorter && before[head] === after[head]) head++;
  // A word that replaces another shares letters with it only by chance, and a teammate may delete those.
  if (head + tail < shorter && after.length - head - tail > 1) {
    while (head > 0 && WORD.test(after[head - 1] ?? "") && WORD.test(after[head] ?? "")) head--;
    while (tail > 0 && WORD.test(after.at(-tail) ?? "") && WORD.test(after.at(-tail - 1) ?? "")) tail--;
  }
  return [after.slice(0, head).join("").length, after.slice(after.length - tail).join("").length];
}
