/** Changes the editor's document into another in small steps. The parts that stay keep their identity and their DOM. */
import { Fragment, type Node, Slice } from "@tiptap/pm/model";
import { ReplaceStep, type Transform } from "@tiptap/pm/transform";
import { diffArrays } from "./diff.js";

/** With more changed children than this, a node's children are compared by their index. */
const MAX_EDITS = 200;

/** A word or number, a run of spaces, or any other character. */
const TOKEN = /[\p{L}\p{M}\p{N}]+(?:[.,:]\p{N}+)*|\s+|./gsu;

type TextPatch = typeof patchText;

/** Adds the steps that turn the document of `tr` into `doc`. */
export function patch(tr: Transform, doc: Node, inline: TextPatch = patchText): void {
  patchBlocks(tr, tr.doc, doc, 0, inline);
}

function replace(tr: Transform, from: number, to: number, content: Fragment): void {
  tr.step(new ReplaceStep(from, to, new Slice(content, 0, 0)));
}

/** Works from the end, so earlier positions stay valid. */
function patchBlocks(tr: Transform, old: Node, now: Node, start: number, inline: TextPatch): void {
  const [before, after] = [[...old.children], [...now.children]];
  const runs = diffArrays(before, after, { comparator: (a, b) => a.eq(b), maxEditLength: MAX_EDITS });
  let end = start + old.content.size;
  const change = (gone: Node[], come: Node[]): void => {
    if (gone.length !== come.length) {
      const { size } = Fragment.from(gone);
      replace(tr, end - size, end, Fragment.from(come));
      end -= size;
      return;
    }
    for (const node of gone.reverse()) {
      end -= node.nodeSize;
      patchNode(tr, node, come.pop() as Node, end, inline);
    }
  };
  let [gone, come] = runs ? [[], []] : [before, after];
  for (const { value, added, removed } of runs?.reverse() ?? []) {
    if (added) come = [...value, ...come];
    else if (removed) gone = [...value, ...gone];
    else {
      change(gone.splice(0), come.splice(0));
      end -= Fragment.from(value).size;
    }
  }
  change(gone, come);
}

function patchNode(tr: Transform, old: Node, now: Node, at: number, inline: TextPatch): void {
  if (old.type !== now.type) {
    replace(tr, at, at + old.nodeSize, Fragment.from(now));
    return;
  }
  if (old.isTextblock) inline(tr, old.content, now.content, at + 1);
  else patchBlocks(tr, old, now, at + 1, inline);
  if (!old.sameMarkup(now)) tr.setNodeMarkup(at, null, now.attrs);
}

export function patchText(tr: Transform, shown: Fragment, now: Fragment, start: number): void {
  // The marks of pictures and line breaks are not stored.
  const old = Fragment.from(shown.content.map((node) => (node.isText ? node : node.mark([]))));
  const [first, last] = [old.findDiffStart(now), old.findDiffEnd(now)];
  if (first === null || last === null) return;
  const text = old.textBetween(0, old.size, "", " ");
  const isInPair = (at: number): boolean => (text.charCodeAt(at) & 0xfc00) === 0xdc00;
  const from = isInPair(first) ? first - 1 : first;
  let more = Math.max(0, from - Math.min(last.a, last.b));
  if (isInPair(last.a + more)) more++;
  replace(tr, start + from, start + last.a + more, now.cut(from, last.b + more));
}

/** Replaces whole words, and leaves the words between two changes. A teammate may be correcting any of them. */
export function patchWords(tr: Transform, old: Fragment, now: Fragment, start: number): void {
  const runs = diffArrays(wordsOf(old), wordsOf(now), { comparator: (a, b) => a.eq(b), maxEditLength: MAX_EDITS });
  const changes: { from: number; to: number; newFrom: number; newTo: number }[] = [];
  let [from, newFrom] = [0, 0];
  for (const { value, added, removed } of runs ?? []) {
    const size = value.reduce((sum, word) => sum + word.size, 0);
    const [to, newTo] = [from + (added ? 0 : size), newFrom + (removed ? 0 : size)];
    const last = changes.at(-1);
    if (added || removed) {
      const isContinued = last && !old.textBetween(last.to, from, "", "\ufffc").trim();
      if (isContinued) Object.assign(last, { to, newTo });
      else changes.push({ from, to, newFrom, newTo });
    }
    [from, newFrom] = [to, newTo];
  }
  if (!runs) replace(tr, start, start + old.size, now);
  for (const it of changes.reverse()) replace(tr, start + it.from, start + it.to, now.cut(it.newFrom, it.newTo));
}

function wordsOf(content: Fragment): Fragment[] {
  const words = content.textBetween(0, content.size, "", "\ufffc").matchAll(TOKEN);
  return Array.from(words, ({ 0: word, index }) => content.cut(index, index + word.length));
}
