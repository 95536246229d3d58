/** What a run has really done. A run that never met a kind of step or lie has shown nothing about it. */
import { MANNERS } from "./liar.js";
import { STEPS } from "./steps/index.js";

const count = (counts: Map<string, number>, name: string): unknown => counts.set(name, (counts.get(name) ?? 0) + 1);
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
  histories = 0;

  countStep(kind: string, running: Iterable<string>): void {
    count(this.steps, kind);
    for (const other of new Set(running)) count(this.pairs, [kind, other].sort().join("+"));
  }

  countLie(manner: string, route: string): void {
    count(this.lies, `${manner}:${route}`);
  }

  /** The kinds of step that never happened or never overlapped another, and the manners of lie that were never told. */
  get missing(): string[] {
    const paired = new Set([...this.pairs.keys()].flatMap((pair) => pair.split("+")));
    const told = new Set([...this.lies.keys()].map((lie) => lie.split(":")[0]));
    return [...Object.keys(STEPS).filter((kind) => !paired.has(kind)), ...MANNERS.filter((it) => !told.has(it))];
  }

  toString(): string {
    const kinds = Object.keys(STEPS).length;
    return [
      `${this.histories} histories, ${total(this.steps)} steps: ${list(this.steps)}`,
      `${total(this.pairs)} overlaps, in ${this.pairs.size} of ${(kinds * (kinds + 1)) / 2} pairs of kinds`,
      `${total(this.lies)} lies reached a client: ${list(this.lies)}`,
    ].join("\n");
  }
}
