/** The generator's steps and its shrinker. Only `--full` plays the saved histories. */
import { expect, test } from "vitest";
import { CALM, generate, type History, parseStep, shrink } from "../generator/history.js";
import { KNOWN_FAILURES } from "../generator/known-failures.js";
import { play } from "../generator/play.js";
import { REGRESSIONS } from "../generator/regressions/index.js";
import { EDITOR_STEPS } from "../generator/steps/editor.js";
import { STEPS } from "../generator/steps/index.js";
import { joinSteps } from "../generator/steps/step.js";

test("two kinds of step cannot share a name", () => {
  expect(() => joinSteps(EDITOR_STEPS, { erase: STEPS.eraseMessage })).toThrow('named "erase"');
});

test("the seeds erase both words and messages", () => {
  const steps = Array.from({ length: 20 }, (_, seed) => generate(seed).steps).flat();
  const kinds = steps.map((step) => parseStep(step).kind);
  expect(kinds).toEqual(expect.arrayContaining(["erase", "eraseMessage"]));
});

test("each step of a saved history has the arguments of its kind", () => {
  const fits = (step: string): boolean => {
    const { kind, args } = parseStep(step);
    // A saved history may have a duration that no seed draws.
    const isAllowed = (value: string, at: number) =>
      /^(\d+|always)$/.test(value) || STEPS[kind].args[at]?.includes(value);
    return kind === CALM || (kind in STEPS && args.every(isAllowed));
  };
  const steps = [...REGRESSIONS, ...KNOWN_FAILURES].flatMap((history) => history.steps);
  expect(steps.filter((step) => !fits(step))).toEqual([]);
});

test("a message that is erased after a recovery leaves every device", async () => {
  const steps = ["send a1 +2000", "recover acme +8000", "eraseMessage command 1 +2000"];
  expect(await play({ seed: 1, setup: "fast encrypted authors kept defaults", steps })).toEqual([]);
});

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
