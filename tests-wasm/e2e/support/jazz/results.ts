/** The costs of each row and side, and their table. */
import { median } from "../measuring.js";
import type { Cost } from "./browser.js";
import type { Side } from "./sides.js";

interface Row {
  work: string;
  /** The Jazz model with the least processor time. */
  model: string;
  remuda: Cost;
  jazz: Cost;
}

function medianCost(rounds: Cost[]): Cost {
  const middle = (name: keyof Cost): number => median(rounds.map((cost) => cost[name]));
  return { processorMs: middle("processorMs"), wallMs: middle("wallMs"), bytes: middle("bytes") };
}

function comparison(remuda: number, jazz: number): string {
  const figure = (value: number): string => value.toLocaleString("en", { maximumSignificantDigits: 3 });
  const ratio = jazz > 0 ? `${(remuda / jazz).toFixed(2)}x ` : "";
  return remuda + jazz > 0 ? `${ratio}(${figure(remuda)} / ${figure(jazz)})` : "";
}

const COLUMNS: Record<string, (row: Row) => string> = {
  Work: ({ work }) => work,
  "Jazz model": ({ model }) => model,
  "Processor time, ms": ({ remuda, jazz }) => comparison(remuda.processorMs, jazz.processorMs),
  "Wall time, ms": ({ remuda, jazz }) => comparison(remuda.wallMs, jazz.wallMs),
  "Download, kB": ({ remuda, jazz }) => comparison(remuda.bytes / 1e3, jazz.bytes / 1e3),
};

export class Results {
  readonly #rounds = new Map<string, Map<Side["name"], Cost[]>>();

  add(work: string, { name }: Side, cost: Cost): void {
    const sides = this.#rounds.get(work) ?? new Map<Side["name"], Cost[]>();
    sides.set(name, [...(sides.get(name) ?? []), cost]);
    this.#rounds.set(work, sides);
  }

  /** Each cell has Remuda's cost over Jazz's, and then both costs. */
  markdown(): string {
    const line = (cells: string[]): string => `| ${cells.join(" | ")} |`;
    const names = Object.keys(COLUMNS);
    const body = this.#rows().map((row) => line(Object.values(COLUMNS).map((cell) => cell(row))));
    return [line(names), `|${"---|".repeat(names.length)}`, ...body].join("\n");
  }

  /** The largest ratio of processor time. */
  worstRatio(): number {
    const timed = this.#rows().filter(({ jazz }) => jazz.processorMs > 0);
    return Math.max(...timed.map(({ remuda, jazz }) => remuda.processorMs / jazz.processorMs));
  }

  #rows(): Row[] {
    return [...this.#rounds].map(([work, sides]) => {
      const models = [...sides]
        .filter(([name]) => name !== "Remuda")
        .map(([model, rounds]) => ({ model, jazz: medianCost(rounds) }));
      const best = models.reduce((a, b) => (b.jazz.processorMs < a.jazz.processorMs ? b : a));
      return { work, ...best, remuda: medianCost(sides.get("Remuda") as Cost[]) };
    });
  }
}
