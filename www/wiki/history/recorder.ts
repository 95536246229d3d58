/** Decides when an editor saves a version. No edit removes text that the history lacks. */
import type { Editor } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import type { Transaction } from "@tiptap/pm/state";
import { ReplaceStep, type StepMap } from "@tiptap/pm/transform";
import { isRedraw, isUndo } from "remuda/tiptap/internal";
import type { History } from "./versions.js";

/** Continuous editing produces one version in this time. */
const VERSION_INTERVAL_MS = 5 * 60_000;
/** An edit that removes this many characters always saves a version first. */
const LARGE_DELETION = 20;
/** A typist who takes back at most this many of their last characters corrects a slip. That needs no whole version. */
const SLIP_LENGTH = 3;
/** The last characters of a text, from the start of their word. */
const LAST_WORD = new RegExp(`\\S{0,20}.{0,${SLIP_LENGTH}}$`, "su");

type Range = [from: number, to: number];

const textIn = (doc: Node, [from, to]: Range): string => (from < to ? doc.textBetween(from, to, "", "\ufffc") : "");

function removedBy(map: StepMap): Range[] {
  const ranges: Range[] = [];
  map.forEach((from, to) => void ranges.push([from, to]));
  return ranges;
}

/** A state of the page, and the ranges that have been inserted since. */
class Baseline {
  #inserted: Range[] = [];

  /** This tab's edits from `clock` on are not in `page`. */
  constructor(
    readonly page: Node,
    readonly clock: number,
  ) {}

  /** Returns whether the transaction removes text that `page` lacks. */
  follow({ mapping, docs }: Transaction): boolean {
    let isLost = false;
    for (const [step, map] of mapping.maps.entries()) {
      for (const [from, to] of removedBy(map)) {
        const shared = this.#inserted.map(([start, end]): Range => [Math.max(from, start), Math.min(to, end)]);
        isLost ||= shared.some((range) => textIn(docs[step] as Node, range).trim());
      }
      this.#map(map);
    }
    return isLost;
  }

  #map(map: StepMap): void {
    const ranges = this.#inserted.map(([from, to]): Range => [map.map(from, 1), map.map(to, -1)]);
    map.forEach((_from, _to, from, to) => void ranges.push([from, to]));
    this.#inserted = [];
    for (const range of ranges.filter(([from, to]) => from < to).sort(([left], [right]) => left - right)) {
      const last = this.#inserted.at(-1);
      if (last && range[0] <= last[1]) last[1] = Math.max(last[1], range[1]);
      else this.#inserted.push(range);
    }
  }
}

class Recorder {
  /** The version that this editor saved last. */
  #saved: Baseline | null = null;
  #savedAtMs = 0;
  /** The text that the member has just typed in one place. */
  #typed: Range | null = null;
  /** The correction in progress. If it grows too long, the page from before it becomes a version. */
  #slip: { before: Baseline; key: string; length: number } | null = null;

  constructor(
    private readonly history: History,
    private readonly editor: Editor,
  ) {}

  /** `clock` is this tab's Yjs clock before the transaction. */
  follow(tr: Transaction, clock: number): void {
    if (isRedraw(tr) && !isUndo(tr)) this.#followTeammate(tr);
    else this.#followOwn(tr, clock);
  }

  #followTeammate(tr: Transaction): void {
    this.#saved?.follow(tr);
    this.#slip?.before.follow(tr);
    if (!this.#typed) return;
    const typed: Range = [tr.mapping.map(this.#typed[0], 1), tr.mapping.map(this.#typed[1], -1)];
    this.#typed = textIn(tr.doc, typed) === textIn(tr.before, this.#typed) ? typed : null;
  }

  #followOwn(tr: Transaction, clock: number): void {
    const removed = tr.mapping.maps.flatMap(removedBy);
    const length = removed.reduce((sum, [from, to]) => sum + to - from, 0);
    const step = tr.steps.length === 1 && tr.steps[0] instanceof ReplaceStep ? tr.steps[0] : null;
    const [start, end] = this.#typed ?? [Infinity, -1];
    const isInTyped = removed.every(([from, to]) => from === to || (start <= from && to <= end));
    const isAtCaret = isInTyped && step?.to === end;
    const isSlip = isAtCaret && (this.#slip?.length ?? 0) + length <= SLIP_LENGTH;
    if (this.#slip && !isSlip && isAtCaret) {
      this.history.forgetSlip(this.#slip.key);
      this.#save(this.#slip.before);
    }

    const isLost = this.#saved?.follow(tr) && !(isInTyped && this.#isConversion(tr));
    const isDue = Date.now() - this.#savedAtMs > VERSION_INTERVAL_MS || length >= LARGE_DELETION;
    const before = new Baseline(tr.before, clock);
    before.follow(tr);
    if (isDue || (isLost && !(isSlip && this.#keepSlip(tr, before, length)))) this.#save(before);

    if (!isSlip || step.slice.size > 0) this.#slip = null;
    this.#typed = step && [isAtCaret ? start : step.from, step.from + step.slice.size];
  }

  /** An input method replaces its unfinished word, and a shortcut such as `## ` its own characters. */
  #isConversion(tr: Transaction): boolean {
    const isShortcut = this.editor.state.plugins.some((plugin) => plugin.spec.isInputRules && tr.getMeta(plugin));
    const isReplaced = tr.steps.some((step) => step instanceof ReplaceStep && step.slice.size > 0);
    return isShortcut || (isReplaced && tr.getMeta("composition") !== undefined);
  }

  /** Returns false if the history has no version to which it could add the word. */
  #keepSlip(tr: Transaction, before: Baseline, length: number): boolean {
    if (this.#slip) {
      this.#slip.before.follow(tr);
      this.#slip.length += length;
      return true;
    }
    const $end = tr.before.resolve((tr.steps[0] as ReplaceStep).to);
    const word = LAST_WORD.exec(textIn(tr.before, [Math.max($end.start(), $end.pos - 30), $end.pos]))?.[0];
    const key = word && !word.includes("\ufffc") && this.history.saveSlip(word);
    if (key) this.#slip = { before, key, length };
    return Boolean(key);
  }

  #save(baseline: Baseline): void {
    this.history.save(baseline.page.toJSON(), baseline.clock);
    this.#saved = baseline;
    this.#savedAtMs = Date.now();
    this.#slip = null;
  }
}

/** Saves the text as it was before a visit's first edit, before a deletion, and at intervals. */
export function recordVersions(history: History, editor: Editor, author: () => string): void {
  const recorder = new Recorder(history, editor);
  let clock = 0;
  editor.on("beforeTransaction", ({ transaction }) => {
    if (transaction.docChanged) clock = history.clock;
  });
  editor.on("transaction", ({ transaction, appendedTransactions }) => {
    const edits = [transaction, ...appendedTransactions].filter(({ docChanged }) => docChanged);
    for (const tr of edits) recorder.follow(tr, clock);
    if (edits.some((tr) => !isRedraw(tr))) history.stamp(author());
  });
}
