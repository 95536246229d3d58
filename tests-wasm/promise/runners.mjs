// @ts-check
// Runs a release's stories and examples, and collects the result of each.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { ROOT } from "./release.mjs";

/** @typedef {{ file: string, name: string, failure: string | undefined }} Result */

/** The runner's exit code only repeats its report. @type {(folder: string, args: string[], report: string) => any} */
function run(folder, args, report) {
  const env = { ...process.env, REMUDA_PACKAGE: join(ROOT, "pkg"), PLAYWRIGHT_JSON_OUTPUT_NAME: report };
  const { error } = spawnSync("npx", args, { cwd: folder, env, stdio: ["ignore", "ignore", "inherit"] });
  if (error) throw error;
  return JSON.parse(readFileSync(report, "utf8"));
}

/** The generated histories are left out, because today's generator replaces them. @type {(folder: string, filters: string[]) => Result[]} */
export function runStories(folder, filters) {
  const report = join(folder, "stories.json");
  const flags = ["--exclude=**/histories*", "--passWithNoTests", "--reporter=json", `--outputFile=${report}`];
  /** @type {{ testResults: { name: string, message: string, assertionResults: { title: string, failureMessages: string[] }[] }[] }} */
  const { testResults } = run(join(folder, "tests-wasm/world"), ["vitest", "run", ...flags, ...filters], report);
  return testResults.flatMap(({ name: path, message, assertionResults }) => {
    const file = basename(path);
    const stories = assertionResults.map(({ title, failureMessages }) => ({
      file,
      name: title,
      failure: failureMessages[0],
    }));
    return message ? [...stories, { file, name: "the file loads", failure: message }] : stories;
  });
}

/** @type {(folder: string, filters: string[]) => Result[]} */
export function runExamples(folder, filters) {
  const report = join(folder, "examples.json");
  // The release's set-up builds test pages that no example uses. `rust.mjs` covers the Rust example.
  const config = `import config from "./playwright.config.ts";
    export default { ...config, globalSetup: undefined, reporter: "json", projects: [{ grepInvert: /rust-page/ }],
      testMatch: ["example*.spec.ts", "topics-accounts.spec.ts"] };`;
  writeFileSync(join(folder, "tests-wasm/e2e/examples.config.ts"), config);
  const args = ["playwright", "test", "--config=examples.config.ts", "--pass-with-no-tests", ...filters];
  /** @type {{ errors: { message: string }[], suites: { file: string, specs: { title: string, ok: boolean, tests: { results: { error?: { message: string } }[] }[] }[] }[] }} */
  const { errors, suites } = run(join(folder, "tests-wasm/e2e"), args, report);
  return [
    ...errors.map(({ message }) => ({ file: "examples", name: "the tests load", failure: message })),
    ...suites.flatMap(({ file, specs }) =>
      specs.map(({ title, ok, tests }) => ({
        file,
        name: title,
        failure: ok ? undefined : (tests[0]?.results[0]?.error?.message ?? "It did not pass."),
      })),
    ),
  ];
}
