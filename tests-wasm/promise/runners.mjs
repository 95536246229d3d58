// @ts-check
// Runs the release's stories and examples, and collects the result of each.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { FOLDER, ROOT } from "./release.mjs";

/** @typedef {{ file: string, name: string, failure: string | undefined }} Result */

/** The runner's exit code only repeats its report. @type {(folder: string, args: string[], report: string) => any} */
function run(folder, args, report) {
  const env = { ...process.env, REMUDA_PACKAGE: join(ROOT, "pkg"), PLAYWRIGHT_JSON_OUTPUT_NAME: report };
  const { error } = spawnSync("npx", args, { cwd: join(FOLDER, folder), env, stdio: ["ignore", "ignore", "inherit"] });
  if (error) throw error;
  return JSON.parse(readFileSync(report, "utf8"));
}

/** The generated histories are left out, because today's generator replaces them. @type {(filters: string[]) => Result[]} */
export function runStories(filters) {
  const report = join(FOLDER, "stories.json");
  const flags = ["--exclude=**/histories*", "--passWithNoTests", "--reporter=json", `--outputFile=${report}`];
  /** @type {{ testResults: { name: string, message: string, assertionResults: { title: string, failureMessages: string[] }[] }[] }} */
  const { testResults } = run("tests-wasm/world", ["vitest", "run", ...flags, ...filters], report);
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

/** @type {(filters: string[]) => Result[]} */
export function runExamples(filters) {
  const report = join(FOLDER, "examples.json");
  // The release's set-up builds test pages that no example uses. `rust.mjs` covers the Rust example.
  const config = `import config from "./playwright.config.ts";
    export default { ...config, globalSetup: undefined, reporter: "json", projects: [{ grepInvert: /rust-page/ }],
      testMatch: ["example*.spec.ts", "topics-accounts.spec.ts"] };`;
  writeFileSync(join(FOLDER, "tests-wasm/e2e/examples.config.ts"), config);
  const args = ["playwright", "test", "--config=examples.config.ts", "--pass-with-no-tests", ...filters];
  /** @type {{ errors: { message: string }[], suites: { file: string, specs: { title: string, ok: boolean, tests: { results: { error?: { message: string } }[] }[] }[] }[] }} */
  const { errors, suites } = run("tests-wasm/e2e", args, report);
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
