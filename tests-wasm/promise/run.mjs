// @ts-check
// `cargo xtask test promise`: the stories and examples of earlier releases, unchanged, against today's package.
// A test may fail only if `differences.tsv` lists it with its release and a reason.
// An argument selects a release, one of the checks `rust`, `stories` and `examples`, or else test files.
import { readFileSync } from "node:fs";
import { RELEASES, unpack } from "./release.mjs";
import { runExamples, runStories } from "./runners.mjs";
import { checkRust } from "./rust.mjs";

const CHECKS = ["rust", "stories", "examples"];

const args = process.argv.slice(2);
/** Those that the arguments name, or else all. @type {(names: string[]) => string[]} */
function selected(names) {
  const named = names.filter((name) => args.includes(name));
  return named.length > 0 ? named : names;
}
const checks = selected(CHECKS);
const filters = args.filter((arg) => !RELEASES.includes(arg) && !CHECKS.includes(arg));

const differences = readFileSync(new URL("differences.tsv", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line && !line.startsWith("#"))
  .map((line) => {
    const [release = "", file = "", name = "", reason] = line.split("\t");
    if (!RELEASES.includes(release) || !reason)
      throw new Error(`This row of differences.tsv needs a release, a file, a test and a reason: ${line}`);
    return { release, file, name };
  });

const counts = { passed: 0, differing: 0, failed: 0 };

/** @typedef {{ file: string, name: string }} Test */
/** @type {(tests: Test[], test: Test) => boolean} */
const includes = (tests, { file, name }) => tests.some((it) => it.file === file && it.name === name);

/** Names the test as the first three columns of its row. @type {(release: string, test: Test, cause: string) => void} */
function fail(release, { file, name }, cause) {
  counts.failed += 1;
  console.log(`\nFAILED ${release}\t${file}\t${name}\n${cause}`);
}

for (const release of selected(RELEASES)) {
  console.log(`Checking ${release}: ${checks.join(", ")}.`);
  const folder = unpack(release);
  const results = [
    ...(checks.includes("rust") ? checkRust(release) : []),
    ...(checks.includes("stories") ? runStories(folder, filters) : []),
    ...(checks.includes("examples") ? runExamples(folder, filters) : []),
  ];
  const listed = differences.filter((row) => row.release === release);
  for (const result of results) {
    const isListed = includes(listed, result);
    if (result.failure && !isListed) fail(release, result, result.failure);
    else if (isListed && !result.failure) fail(release, result, "It passes. Remove it from differences.tsv.");
    else counts[isListed ? "differing" : "passed"] += 1;
  }
  if (filters.length > 0 || checks.length < CHECKS.length) continue;
  for (const row of listed)
    if (!includes(results, row)) fail(release, row, "No such test fails. Remove it from differences.tsv.");
}

console.log(`\n${counts.differing} tests differ as listed.`);
console.log(`Tests ${counts.failed} failed | ${counts.passed} passed`);
process.exitCode = counts.failed > 0 || counts.passed + counts.differing === 0 ? 1 : 0;
