// @ts-check
// Runs the last release's programs against today's tarballs: node run.mjs TARBALL PLATFORM_TARBALL [NAME…]
//
// A NAME selects the programs whose name contains it. `cargo xtask test compatibility` sets the environment.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildRustExample, FOLDER, lastRelease, layOut, ROOT } from "./release.mjs";
import { findFaults, readBreaks } from "./verdict.mjs";

/** @import { JSONReport } from "@playwright/test/reporter" */
/** @import { Result } from "./verdict.mjs" */

/** The release's end-to-end files that run an example, or a whole program of a README or the manual. */
const EXAMPLE_FILES = /^(example|manual\.|readme\.|topics-accounts\.)/;

const [tarball, platformTarball, ...names] = process.argv.slice(2);
if (!tarball || !platformTarball) throw new Error("usage: node run.mjs TARBALL PLATFORM_TARBALL [NAME…]");
const ENV = { ...process.env, REMUDA_PLATFORM_TARBALL: resolve(platformTarball) };

/**
 * Each file has its own run, because Playwright runs nothing if one file fails to load.
 * @type {(project: "guides" | "examples", file: string) => Promise<Result[]>}
 */
async function runFile(project, file) {
  const output = join(FOLDER, "results", file);
  const report = `${output}.json`;
  const args = ["test", `/${file}$`, `--project=${project}`, `--output=${output}`, "--pass-with-no-tests"];
  if (names.length > 0) args.push(`--grep=${names.join("|")}`);
  // Some examples run only with `--full`. For the guides it would repeat the story of a backup.
  const env = { ...ENV, REMUDA_FULL: project === "examples" ? "1" : "", PLAYWRIGHT_JSON_OUTPUT_NAME: report };
  const cwd = join(ROOT, "tests-wasm/compatibility");
  // The exit code only repeats the report.
  await once(spawn(join(ROOT, "node_modules/.bin/playwright"), args, { cwd, env, stdio: "inherit" }), "close");
  /** @type {JSONReport} */
  const { errors, suites } = JSON.parse(readFileSync(report, "utf8"));
  if (project === "guides" && errors.length > 0) throw new Error("The release's drivers of the guides failed.");
  const specs = suites.flatMap((suite) => suite.specs);
  // A skipped test has not passed.
  const results = specs.map(({ title, tests }) => ({ program: title, passed: tests[0]?.status === "expected" }));
  return errors.length > 0 ? [...results, { program: file, passed: false }] : results;
}

/** @type {() => Promise<Result[]>} */
async function runExamples() {
  const files = readdirSync(join(FOLDER, "tests-wasm/e2e/tests")).filter((file) => EXAMPLE_FILES.test(file));
  const results = [];
  // The example's tests fail without its build, so a break of the crate can be listed like any other.
  if (names.length === 0 || names.some((name) => name.includes("rust"))) await buildRustExample().catch(console.error);
  for (const file of files) results.push(...(await runFile("examples", file)));
  return results;
}

const { version, commit } = lastRelease();
console.log(`Running the programs of ${version} (${commit}) against ${tarball}.`);
await layOut(commit, tarball);
const results = (await Promise.all([runFile("guides", "guides.spec.mjs"), runExamples()])).flat();
if (results.length === 0) throw new Error(`No program's name contains ${names.join(" or ")}.`);

const breaks = readBreaks(readFileSync(new URL("breaks.tsv", import.meta.url), "utf8"));
const changelog = readFileSync(join(ROOT, "pkg/CHANGELOG.md"), "utf8");
const faults = findFaults({ results, breaks, changelog, isPartial: names.length > 0 });
const passed = results.filter((result) => result.passed).length;
console.log(`\n${passed} of ${results.length} programs work unchanged.`);
for (const fault of faults) console.log(fault);
console.log(`compatibility: ${passed} passed, ${faults.length} failed`);
process.exitCode = faults.length > 0 ? 1 : 0;
