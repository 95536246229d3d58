/**
 * Generated histories against every check. `REMUDA_SEED` sets the first seed.
 * `--full` plays seeds for `REMUDA_MINUTES`, by default 20.
 */
import { afterAll, expect, test } from "vitest";
import { Coverage } from "../generator/coverage.js";
import { generate, type History, shrink } from "../generator/history.js";
import { play } from "../generator/play.js";
import { REGRESSIONS } from "../generator/regressions.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const FIXED_SEEDS = 50;
const MINUTES = Number(process.env.REMUDA_MINUTES ?? (process.env.REMUDA_FULL ? 20 : 0));

const coverage = new Coverage();
/** Shrinking costs about 40 histories, so each symptom is shrunk once. */
const shrunk = new Set<string>();

const violationOf = async (history: History, symptom: string) =>
  (await play(history, undefined, symptom)).find((it) => it.symptom === symptom);

/** Describes each violation of a seed. */
async function failuresOf(seed: number): Promise<string[]> {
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

for (const { title, ...history } of REGRESSIONS)
  test(`regression: ${title}`, async () => expect(await play(history)).toEqual([]));

test("shrinking keeps only the steps and features that a failure needs", async () => {
  const steps = ["open a1 +1", "send a1 +2", "cut a +4", "send b1 +8", "close a1 +16"];
  const has = ({ steps }: History, start: string) => steps.some((step) => step.startsWith(start));
  const fails = async (it: History) => it.setup.includes("slow") && has(it, "send a1") && has(it, "close");
  expect(await shrink({ seed: 1, setup: "fast kept slow tokens", steps }, fails)).toEqual({
    seed: 1,
    setup: "fast slow",
    steps: ["send a1 +2", "close a1 +16"],
  });
});

if (MINUTES > 0) {
  test(`seeds from ${FIRST_SEED}, for ${MINUTES} minutes`, async () => {
    const [endMs, failures] = [Date.now() + MINUTES * 60_000, []];
    for (let seed = FIRST_SEED; Date.now() < endMs; seed++) failures.push(...(await failuresOf(seed)));
    expect(failures.join("\n")).toBe("");
    expect(coverage.missing, "Every kind of step and lie must happen.").toEqual([]);
  });
} else {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + FIXED_SEEDS; seed++)
    test(`seed ${seed}.`, async () => expect((await failuresOf(seed)).join("\n")).toBe(""));
}

afterAll(() => void process.stdout.write(`${coverage}\n`));
