/**
 * Generated histories against every check. A run by name plays fixed seeds.
 * `--full` then plays new ones for `REMUDA_MINUTES`, by default 20, and then until every kind of step and lie has happened.
 * `REMUDA_SEED` sets the first seed.
 */
import { execFileSync } from "node:child_process";
import { afterAll, expect, test } from "vitest";
import { Coverage, count } from "../generator/coverage.js";
import { CALM, generate, type History, shrink } from "../generator/history.js";
import { knownFailureOf } from "../generator/known-failures.js";
import { play } from "../generator/play.js";
import { STEPS } from "../generator/steps/index.js";

const FIXED_SEEDS = 8;
const MAX_SKIP = 1_000;
/** A kind of step or lie that this many histories lack is out of the generator's reach. */
const HISTORIES_TO_COVER = 200;
const MINUTES = Number(process.env.REMUDA_MINUTES ?? (process.env.REMUDA_FULL ? 20 : 0));
/** Of the items, and of the tabs. */
const MAX_EXCUSED_SHARE = 0.1;

/** Each commit gets seeds that no earlier one has played, and plays the same ones every time. */
const seedOfCommit = (): number =>
  Number.parseInt(execFileSync("git", ["rev-parse", "HEAD"], { encoding: "utf8" }).slice(0, 7), 16);

/** Shrinking costs about 40 histories, so each symptom is shrunk once. */
const shrunk = new Set<string>();

async function shows(history: History, symptom: string): Promise<boolean> {
  return (await play(history, undefined, (it) => it.symptom === symptom)).some(
    (it) => it.symptom === symptom && !knownFailureOf(it),
  );
}

/** Describes each violation of a seed that is not a known failure. */
async function failuresOf(seed: number, coverage: Coverage): Promise<string[]> {
  const [history, failures] = [generate(seed), []];
  for (const violation of await play(history, coverage)) {
    const [{ symptom, detail }, known] = [violation, knownFailureOf(violation)];
    if (known) count(coverage.knownFailures, `"${known.title}"`);
    else failures.push(`seed ${seed}: ${symptom}: ${detail}`);
    // A timed run would otherwise show its first failure only at its end.
    if (!known) process.stdout.write(`${failures.at(-1)}\n`);
    if (known || shrunk.has(symptom) || failures.length > 1) continue;
    shrunk.add(symptom);
    failures.push(`It shrinks to ${JSON.stringify(await shrink(history, (it) => shows(it, symptom)))}`);
  }
  return failures;
}

/** Chance alone leaves out some rare kinds of step. Until each has happened, a run skips the seeds that have none of them. */
function nextSeed(last: number, { missing }: Coverage): number {
  for (let seed = last + 2; missing.length > 0 && seed < last + MAX_SKIP; seed += 2) {
    const words = generate(seed).steps.join(" ").split(" ");
    const counted = words.filter((word, at) => at < words.indexOf(CALM) || STEPS[word]?.needsCalm);
    if (counted.some((word) => missing.includes(word))) return seed;
  }
  return last + 2;
}

/** Defines the tests of the even or the odd seeds. Vitest runs a file on one core, so each half has its own file. */
export function testSeeds(half: "even" | "odd"): void {
  const [chosen, coverage] = [process.env.REMUDA_SEED, new Coverage()];
  const firstFrom = (start: number): number => start + ((start + Number(half === "odd")) % 2);
  const fixed = Number(chosen ?? 1);
  for (let seed = firstFrom(fixed); seed < fixed + FIXED_SEEDS && !(chosen && MINUTES > 0); seed += 2)
    test(`seed ${seed}.`, async () => expect((await failuresOf(seed, coverage)).join("\n")).toBe(""));
  if (MINUTES > 0) {
    const first = firstFrom(Number(chosen ?? seedOfCommit()));
    test(`${half} seeds from ${first}, for ${MINUTES} minutes`, async () => {
      process.stdout.write(`The ${half} seeds start at ${first}.\n`);
      const [endMs, failures] = [Date.now() + MINUTES * 60_000, []];
      const needsMore = (): boolean => coverage.missing.length > 0 && coverage.histories < HISTORIES_TO_COVER;
      for (let seed = first; Date.now() < endMs || needsMore(); seed = nextSeed(seed, coverage))
        failures.push(...(await failuresOf(seed, coverage)));
      expect(failures.join("\n")).toBe("");
      expect(coverage.missing, "Every kind of step and lie must happen.").toEqual([]);
      for (const share of coverage.excusedShares) expect(share, "excused at the end").toBeLessThan(MAX_EXCUSED_SHARE);
    });
  }
  afterAll(() => void process.stdout.write(`${coverage}\n`));
}
