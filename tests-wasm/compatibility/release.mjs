// @ts-check
// Lays out the last release's programs and tests, from git, around today's package and crates.
import { execFile, execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { lastReleasePackage } from "../support/last-release.mjs";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** It has the layout of a checkout, so the release's tests find everything by their own paths. */
export const FOLDER = join(ROOT, ".cache/compatibility");
/** Today's code with the release's manual and starter, because the release's tests read those from the tarball. */
export const TARBALL = join(FOLDER, "remuda-mixed.tgz");

/** The files that a user reads or copies. */
const PROGRAMS = ["README.md", "examples", "pkg/README.md", "pkg/deploy", "pkg/docs", "pkg/template"];
const TESTS = ["pkg/test/blocks.ts", "pkg/tsconfig.json", "tests-wasm", "webdriver.json"];
/** The release's Rust example depends on these. */
const TODAYS_CRATES = [".gitignore", "Cargo.lock", "Cargo.toml", "crate"];

/** @type {(...args: string[]) => Buffer} */
const git = (...args) => execFileSync("git", args, { cwd: ROOT, maxBuffer: 1 << 28 });

/** The last row in the table of releases. @type {() => { version: string, commit: string }} */
export function lastRelease() {
  const table = fs.readFileSync(join(ROOT, "fixtures/README.md"), "utf8");
  const [, version, commit] = [...table.matchAll(/^\| ([\d.]+) \| `(\w+)\/` \|$/gm)].at(-1) ?? [];
  if (!version || !commit) throw new Error("fixtures/README.md lists no release.");
  try {
    git("cat-file", "-e", `${commit}^{commit}`);
  } catch (cause) {
    throw new Error(`This clone lacks the commit ${commit}. Run \`git fetch --unshallow\`.`, { cause });
  }
  return { version, commit };
}

/** Fills `FOLDER` and writes `TARBALL`. @type {(commit: string, todaysTarball: string) => Promise<void>} */
export async function layOut(commit, todaysTarball) {
  const pkg = join(FOLDER, "pkg");
  fs.rmSync(FOLDER, { recursive: true, force: true });
  fs.mkdirSync(FOLDER, { recursive: true });
  execFileSync("tar", ["-xzf", todaysTarball, "-C", FOLDER]);
  fs.renameSync(join(FOLDER, "package"), pkg);
  for (const path of PROGRAMS) fs.rmSync(join(FOLDER, path), { recursive: true, force: true });
  execFileSync("tar", ["-x", "-C", FOLDER], { input: git("archive", commit, ...PROGRAMS, ...TESTS) });
  await restoreInit(commit);
  restoreKeygen();
  // npm accepts any name for the top folder, but the release's tests do not.
  fs.symlinkSync(pkg, join(FOLDER, "package"));
  execFileSync("tar", ["-czhf", TARBALL, "-C", FOLDER, "package"]);

  for (const path of TODAYS_CRATES) fs.cpSync(join(ROOT, path), join(FOLDER, path), { recursive: true });
  linkModules();
  addRustGuide();
  copyTodaysSizeGuard();
  const lists = "export { NODE_GUIDES as nodeQueue, PAGE_GUIDES as pageDrivers };\n";
  fs.appendFileSync(join(FOLDER, "tests-wasm/pack/guides.mjs"), lists);
}

/** `remuda init` has the starter's `package.json` in its code. @type {(commit: string) => Promise<void>} */
async function restoreInit(commit) {
  const { default: ts } = await import("typescript");
  const source = git("show", `${commit}:pkg/src/cli/init.ts`).toString();
  const command = join(FOLDER, "pkg/dist/cli/init.js");
  // This fails if today's command has moved. It would otherwise run in place of the release's.
  fs.rmSync(command);
  fs.writeFileSync(command, ts.transpile(source, { target: ts.ScriptTarget.ESNext, module: ts.ModuleKind.ESNext }));
}

/** A user of the release has the key file that its `remuda keygen` wrote. @type {() => void} */
function restoreKeygen() {
  const command = "dist/cli/keygen.js";
  const released = pathToFileURL(join(lastReleasePackage(), command));
  fs.rmSync(join(FOLDER, "pkg", command));
  fs.writeFileSync(join(FOLDER, "pkg", command), `export * from "${released}";\n`);
}

/** `remuda` is the unpacked package. The other packages are the checkout's. @type {() => void} */
function linkModules() {
  // The checkout's manifest would resolve `remuda` to itself.
  fs.writeFileSync(join(FOLDER, "package.json"), '{ "type": "module" }\n');
  fs.mkdirSync(join(FOLDER, "node_modules"));
  for (const name of fs.readdirSync(join(ROOT, "node_modules"))) {
    const target = name === "remuda" ? join(FOLDER, "pkg") : join(ROOT, "node_modules", name);
    fs.symlinkSync(target, join(FOLDER, "node_modules", name));
  }
}

/** The starter's test also limits the size of the package, which is today's. @type {() => void} */
function copyTodaysSizeGuard() {
  const driver = "tests-wasm/pack/init.mjs";
  const guard = /^const MAX_WASM_BYTES = .*$/m;
  const [todays] = guard.exec(fs.readFileSync(join(ROOT, driver), "utf8")) ?? [];
  if (!todays) throw new Error(`${driver} has no MAX_WASM_BYTES.`);
  const released = fs.readFileSync(join(FOLDER, driver), "utf8");
  fs.writeFileSync(join(FOLDER, driver), released.replace(guard, todays));
}

/** The Rust guide's first function is in no example, so it compiles beside `rust-page`. @type {() => void} */
function addRustGuide() {
  const page = fs.readFileSync(join(FOLDER, "pkg/docs/build/rust.md"), "utf8");
  const [, code] = /^```rust\n(.*?)^```/ms.exec(page) ?? [];
  const programs = join(FOLDER, "examples/rust-page/src/bin");
  fs.mkdirSync(programs);
  fs.writeFileSync(
    join(programs, "guide.rs"),
    `use remuda::Failure;\nuse serde::{Deserialize, Serialize};\n${code}fn show(_: &str) {}\nfn main() {}\n`,
  );
}

/** Builds the release's Rust example against today's crates, as `cargo xtask rust-example` does. @type {() => Promise<void>} */
export async function buildRustExample() {
  const { REMUDA_WASM_TARGET_DIR: target, WASM_BINDGEN: bindgen } = process.env;
  if (!target || !bindgen) throw new Error("Run `cargo xtask test compatibility`, which names the wasm tools.");
  const run = promisify(execFile);
  const options = { cwd: join(FOLDER, "examples/rust-page") };
  await run("cargo", ["build", "--quiet", "--target", "wasm32-unknown-unknown", "--target-dir", target], options);
  const built = join(target, "wasm32-unknown-unknown/debug/page.wasm");
  await run(bindgen, ["--target", "web", "--out-dir", "dist", built], options);
}
