/** Prints the table of the benchmark of breadth after the run, also if some of its tests have failed. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Reporter, TestCase, TestResult } from "@playwright/test/reporter";
import { ROOT } from "../root.js";
import { MOST_OVER_FLOOR, markdown, rowsOf, SAMPLE, type Sample } from "./table.js";

const RESULTS = join(ROOT, "test-results");

export default class BreadthReporter implements Reporter {
  readonly #samples: Sample[] = [];

  onTestEnd(_: TestCase, { annotations }: TestResult): void {
    for (const { type, description = "" } of annotations)
      if (type === SAMPLE) this.#samples.push(JSON.parse(description));
  }

  onEnd(): void {
    const rows = rowsOf(this.#samples);
    if (rows.length === 0) return;
    const table = markdown(rows);
    mkdirSync(RESULTS, { recursive: true });
    writeFileSync(join(RESULTS, "breadth.md"), `${table}\n`);
    writeFileSync(join(RESULTS, "breadth.json"), JSON.stringify(this.#samples));
    const slow = rows.filter(({ overFloor }) => overFloor.some((ratio) => ratio > MOST_OVER_FLOOR));
    console.log(`\n${table}\n`);
    console.log(`bench: breadth, above ${MOST_OVER_FLOOR} times their floor = ${slow.length} of ${rows.length} rows`);
  }
}
