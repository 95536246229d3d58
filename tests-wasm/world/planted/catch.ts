/** The simulation's score: generated histories must catch each planted fault. */
import { expect, test } from "vitest";
import { generate } from "../generator/history.js";
import { knownFailureOf } from "../generator/known-failures.js";
import type { Violation } from "../generator/model.js";
import { play } from "../generator/play.js";
import { FAULTS, switches } from "./faults.js";
import { seedsFor } from "./hints.js";

const SEEDS = 100;

interface Run {
  symptoms: string[];
  reached: Set<string>;
}

async function run(seed: number, fault?: string): Promise<Run> {
  Object.assign(switches, { on: fault, reached: new Set() });
  const isNew = (violation: Violation): boolean => !knownFailureOf(violation);
  const violations = (await play(generate(seed), undefined, isNew)).filter(isNew);
  return { symptoms: violations.map(({ symptom }) => symptom), reached: switches.reached };
}

/** The runs without a fault, by seed. */
const baselines = new Map<number, Run>();

/** The first seed with a symptom that it does not have without the fault. */
async function firstCatch(fault: string): Promise<string | undefined> {
  for (const seed of seedsFor(fault, SEEDS)) {
    // A seed repeats exactly, so a fault whose code it does not reach changes nothing.
    if (baselines.get(seed)?.reached.has(fault) === false) continue;
    const planted = await run(seed, fault);
    if (!planted.reached.has(fault)) baselines.set(seed, planted);
    else if (planted.symptoms.length > 0 && !baselines.has(seed)) baselines.set(seed, await run(seed));
    const symptom = planted.symptoms.find((it) => !baselines.get(seed).symptoms.includes(it));
    if (symptom) return `seed ${seed}: ${symptom}`;
  }
  return undefined;
}

/** Vitest runs a file on one core, so each half of the faults has its own file. */
export function testFaults(half: "even" | "odd"): void {
  for (const fault of Object.keys(FAULTS).filter((_, at) => at % 2 === Number(half === "odd")))
    test(fault, async () => {
      const caught = await firstCatch(fault);
      process.stdout.write(`${fault}: ${caught ?? "missed"}\n`);
      expect(caught, `None of ${SEEDS} seeds has caught it.`).toBeDefined();
    });
}
