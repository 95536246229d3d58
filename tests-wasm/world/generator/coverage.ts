/** What a run has really done. A run that never met a kind of step or lie has shown nothing about it. */
import { MANNERS } from "./liar.js";
import { STEPS } from "./steps/index.js";

export const count = (counts: Map<string, number>, name: string, more = 1): unknown =>
  counts.set(name, (counts.get(name) ?? 0) + more);
const total = (counts: Map<string, number>): number => [...counts.values()].reduce((sum, it) => sum + it, 0);
const list = (counts: Map<string, number>): string =>
  [...counts]
    .sort()
    .map((entry) => entry.join(" "))
    .join(", ");

export class Coverage {
  readonly steps = new Map<string, number>();
  /** Pairs of kinds of which one started before the other had ended. */
  readonly pairs = new Map<string, number>();
  /** Answers that a lie has changed, by manner and route. */
  readonly lies = new Map<string, number>();
  /** The documents that a first reader has shown, by whether its answer was honest. */
  readonly firstTexts = new Map<string, number>();
  /** By name of excuse: for how many items and pages it has stopped a report. */
  readonly excuses = new Map<string, number>();
  /** By outcome at the end of their history. */
  readonly items = new Map<string, number>();
  readonly tabs = new Map<string, number>();
  readonly knownFailures = new Map<string, number>();
  histories = 0;

  countStep(kind: string, running: Iterable<string>): void {
    count(this.steps, kind);
    for (const other of new Set(running)) count(this.pairs, [kind, other].sort().join("+"));
  }

  countLie(manner: string, route: string): void {
    count(this.lies, `${manner}:${route}`);
  }

  countFirstText(wasLiedTo: unknown): void {
    count(this.firstTexts, wasLiedTo ? "after a lie" : "honest");
  }

  /** The kinds of step that never happened or never overlapped another, and the manners of lie that were never told. */
  get missing(): string[] {
    const paired = new Set([...this.pairs.keys()].flatMap((pair) => pair.split("+")));
    const told = new Set([...this.lies.keys()].map((lie) => lie.split(":")[0]));
    const isMissing = (kind: string): boolean => !(STEPS[kind].needsCalm ? this.steps : paired).has(kind);
    return [...Object.keys(STEPS).filter(isMissing), ...MANNERS.filter((it) => !told.has(it))];
  }

  /** The share of the items and of the tabs that were excused at the end of their history. */
  get excusedShares(): number[] {
    return [this.items, this.tabs].map((outcomes) => (outcomes.get("excused") ?? 0) / total(outcomes));
  }

  toString(): string {
    const kinds = Object.keys(STEPS).length;
    return [
      `${this.histories} histories, ${total(this.steps)} steps: ${list(this.steps)}`,
      `${total(this.pairs)} overlaps, in ${this.pairs.size} of ${(kinds * (kinds + 1)) / 2} pairs of kinds`,
      `${total(this.lies)} lies reached a client: ${list(this.lies)}`,
      `${total(this.firstTexts)} first texts: ${list(this.firstTexts)}`,
      `${total(this.items)} items at the end: ${list(this.items)}`,
      `${total(this.tabs)} tabs at the end: ${list(this.tabs)}`,
      `${total(this.excuses)} uses of an excuse: ${list(this.excuses)}`,
      `${total(this.knownFailures)} known failures: ${list(this.knownFailures)}`,
    ].join("\n");
  }
}
