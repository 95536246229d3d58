// @ts-check
// `cargo xtask test promise`: the latest release's own stories and examples, unchanged, against today's package.
// A test may fail only if `differences.tsv` lists it with the wrong result that has been corrected.
import { readFileSync } from "node:fs";
import { RELEASE, unpack } from "./release.mjs";
import { runExamples, runStories } from "./runners.mjs";
import { checkRust } from "./rust.mjs";

const filters = process.argv.slice(2);
const differences = readFileSync(new URL("differences.tsv", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line && !line.startsWith("#"))
  .map((line) => line.split("\t"));

console.log(`Running the stories and examples of ${RELEASE}.`);
unpack();
const results = [...checkRust(), ...runStories(filters), ...runExamples(filters)];
const counts = { passed: 0, differing: 0, failed: 0 };
/** @type {(test: string, cause: string) => void} */
const fail = (test, cause) => {
  counts.failed += 1;
  console.log(`\nFAILED ${test}\n${cause}`);
};
for (const { file, name, failure } of results) {
  const [, , wrongResult] = differences.find((row) => row[0] === file && row[1] === name) ?? [];
  if (failure && !wrongResult) fail(`${file}: ${name}`, failure);
  else if (wrongResult && !failure) fail(`${file}: ${name}`, "It passes. Remove it from differences.tsv.");
  else counts[failure ? "differing" : "passed"] += 1;
}
for (const [file, name] of filters.length > 0 ? [] : differences)
  if (!results.some((it) => it.file === file && it.name === name))
    fail(`${file}: ${name}`, "The release has no such test. Remove it from differences.tsv.");

console.log(`\n${counts.differing} tests of ${RELEASE} differ as listed.`);
console.log(`Tests ${counts.failed} failed | ${counts.passed} passed`);
process.exitCode = counts.failed > 0 ? 1 : 0;
