/**
 * Generated histories against every check. `REMUDA_SEED` sets the first seed.
 * `--full` plays seeds for `REMUDA_MINUTES`, by default 20.
 */
import { afterAll, expect, test } from "vitest";
import { Coverage } from "../generator/coverage.js";
import { generate, type History, shrink } from "../generator/history.js";
import { play } from "../generator/play.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const FIXED_SEEDS = 12;
const MINUTES = Number(process.env.REMUDA_MINUTES ?? (process.env.REMUDA_FULL ? 20 : 0));

/** Shrinking costs about 40 histories, so each symptom is shrunk once. */
const shrunk = new Set<string>();

const violationOf = async (history: History, symptom: string) =>
  (await play(history, undefined, symptom)).find((it) => it.symptom === symptom);

/** Describes each violation of a seed. */
async function failuresOf(seed: number, coverage: Coverage): Promise<string[]> {
  const [history, failures] = [generate(seed), []];
  for (const { symptom, detail } of await play(history, coverage)) {
    failures.push(`seed ${seed}: ${symptom}: ${detail}`);
    if (shrunk.has(symptom) || failures.length > 1) continue;
    shrunk.add(symptom);
    const steps = await shrink(history, async (it) => Boolean(await violationOf(it, symptom)));
    failures.push(`It shrinks to ${JSON.stringify(steps)}`);
  }
  return failures;
}

/** Defines the tests of the even or the odd seeds. Vitest runs a file on one core, so each half has its own file. */
export function testSeeds(half: "even" | "odd"): void {
  const first = FIRST_SEED + ((FIRST_SEED + Number(half === "odd")) % 2);
  const coverage = new Coverage();
  if (MINUTES > 0) {
    test(`${half} seeds from ${first}, for ${MINUTES} minutes`, async () => {
      const [endMs, failures] = [Date.now() + MINUTES * 60_000, []];
      for (let seed = first; Date.now() < endMs; seed += 2) failures.push(...(await failuresOf(seed, coverage)));
      expect(failures.join("\n")).toBe("");
      expect(coverage.missing, "Every kind of step and lie must happen.").toEqual([]);
    });
  } else {
    for (let seed = first; seed < FIRST_SEED + FIXED_SEEDS; seed += 2)
      test(`seed ${seed}.`, async () => expect((await failuresOf(seed, coverage)).join("\n")).toBe(""));
  }
  afterAll(() => void process.stdout.write(`${coverage}\n`));
}
