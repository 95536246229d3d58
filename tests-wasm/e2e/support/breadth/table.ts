/** Turns the samples of the benchmark of breadth into a Markdown table. */
import type { Cost } from "./meter.js";

/** The type of the annotation that carries a sample to the reporter. */
export const SAMPLE = "breadth sample";
/** The larger size over the usual one. */
export const GROWTH = 10;
/** A row should stay within this multiple of its floor. */
export const MOST_OVER_FLOOR = 3;

export interface Sample {
  work: string;
  side: string;
  /** The sides to compare with. A floor has none. */
  floors: string[];
  size: number;
  /** The cost is that of one operation, and not of the whole size. */
  isEach: boolean;
  cost: Cost;
}

export interface Row {
  /** The sample of the larger size. */
  sample: Sample;
  floor: string;
  /** The processor time over that of the floor, at both sizes. NaN where a side has failed. */
  overFloor: [number, number];
  /** The time for each unit of work at the larger size, over that at the usual size. */
  growth: number;
}

/** Above 1, a row exceeds the multiple of its floor or grows faster than its work. */
const badness = ({ overFloor, growth }: Row): number =>
  Math.max(...overFloor.map((ratio) => (ratio || 0) / MOST_OVER_FLOOR), growth || 0);

/** The rows, worst first. */
export function rowsOf(samples: Sample[]): Row[] {
  const samplesOf = (work: string, side: string): Sample[] =>
    samples.filter((it) => it.work === work && it.side === side);
  const timesOf = (work: string, side: string): number[] => samplesOf(work, side).map(({ cost }) => cost.processorMs);
  const largest = samples.filter((sample) => samplesOf(sample.work, sample.side).at(-1) === sample);
  const rows = largest.flatMap((sample) =>
    sample.floors.map((floor): Row => {
      const [small = NaN, large = NaN] = timesOf(sample.work, sample.side);
      const [smallFloor = NaN, largeFloor = NaN] = timesOf(sample.work, floor);
      const growth = large / small / (sample.isEach ? 1 : GROWTH);
      return { sample, floor, overFloor: [small / smallFloor, large / largeFloor], growth };
    }),
  );
  return rows.sort((a, b) => badness(b) - badness(a));
}

/** Whole numbers from 10 on, and two digits below. */
function figure(value: number | undefined): string {
  if (value === undefined) return "";
  if (Number.isNaN(value)) return "missing";
  return value.toLocaleString("en", value >= 10 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 2 });
}

const COLUMNS: Record<string, (row: Row) => string> = {
  Work: ({ sample }) => sample.work.replace(/\bN\b/, sample.size.toLocaleString("en")),
  Interface: ({ sample }) => sample.side,
  ms: ({ sample }) => figure(sample.cost.processorMs),
  Floor: ({ floor }) => floor,
  "Over floor": ({ overFloor }) => figure(overFloor[1]),
  "At a tenth": ({ overFloor }) => figure(overFloor[0]),
  Growth: ({ growth }) => figure(growth),
  Transactions: ({ sample }) => figure(sample.cost.transactions),
  Strict: ({ sample }) => figure(sample.cost.strictCommits),
  Trips: ({ sample }) => figure(sample.cost.roundTrips),
  Requests: ({ sample }) => figure(sample.cost.requests),
  Preflights: ({ sample }) => figure(sample.cost.preflights),
  Access: ({ sample }) => figure(sample.cost.accessRequests),
};

export function markdown(rows: Row[]): string {
  const line = (cells: string[]): string => `| ${cells.join(" | ")} |`;
  const names = Object.keys(COLUMNS);
  const body = rows.map((row) => line(Object.values(COLUMNS).map((cell) => cell(row))));
  return [line(names), `|${"---|".repeat(names.length)}`, ...body].join("\n");
}
