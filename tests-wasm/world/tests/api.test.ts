/** Generated histories play every public call, except those that `api/unplayed.tsv` lists with their test. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Recorder } from "../api/recorder.js";
import { readSurface } from "../api/surface.js";
import { generate } from "../generator/history.js";
import { knownFailureOf } from "../generator/known-failures.js";
import { play } from "../generator/play.js";

const SEEDS = 100;

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
const UNPLAYED = read("tests-wasm/world/api/unplayed.tsv")
  .split("\n")
  .filter((line) => line && !line.startsWith("#"))
  .map((line) => line.split("\t"));

test("the test of each unplayed call names it", () => {
  const isNamed = ([call, file]: string[]): boolean => read(file).match(/\w+/g).includes(call.match(/\w+/g).at(-1));
  expect(UNPLAYED.filter((row) => !isNamed(row))).toEqual([]);
});

test.runIf(process.env.REMUDA_FULL)(`${SEEDS} histories pass, and play every other public call`, async () => {
  const surface = readSurface();
  const recorder = new Recorder(surface);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const violations = await recorder.during(() => play(generate(seed)));
    const symptoms = violations.filter((it) => !knownFailureOf(it)).map(({ symptom }) => symptom);
    // The run is long, and would otherwise show a failure only at its end.
    process.stdout.write(`seed ${seed}: ${symptoms.join(", ") || "passed"}\n`);
    expect.soft(symptoms, `seed ${seed}`).toEqual([]);
  }
  const listed = UNPLAYED.map(([call]) => call);
  const unplayed = [...surface.names].filter((name) => !recorder.played.has(name));
  process.stdout.write(
    `${surface.names.size - unplayed.length} of ${surface.names.size} calls and options were played.\n`,
  );
  expect(
    unplayed.filter((name) => !listed.includes(name)),
    "Give each a step, or a row in api/unplayed.tsv.",
  ).toEqual([]);
  expect(
    listed.filter((name) => !surface.names.has(name)),
    "These rows name no public call.",
  ).toEqual([]);
});
