// @ts-check
// The files of the latest release, from git.
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** Release 0.5.0. */
export const RELEASE = "76535123";
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** The release's tests and examples, around today's package. */
export const FOLDER = join(ROOT, ".cache/promise");

/** Some stories run the programs of the release's own manual, and some read its wire types. */
const PATHS = ["examples", "tests-wasm", "webdriver.json", "pkg/docs", "pkg/README.md", "pkg/test", "crate/wire/src"];
/** One story demands a row here for each field of the provider's answers. A new field breaks no program. */
const FIELDS = "tests-wasm/world/lies/fields.tsv";

/** @type {(...args: string[]) => Buffer} */
export const git = (...args) => execFileSync("git", args, { cwd: ROOT, maxBuffer: 1 << 28 });

export function unpack() {
  try {
    git("cat-file", "-e", `${RELEASE}^{commit}`);
  } catch (cause) {
    throw new Error(`This clone lacks the commit ${RELEASE}. Run \`git fetch --unshallow\`.`, { cause });
  }
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER, { recursive: true });
  execFileSync("tar", ["-x", "-C", FOLDER], { input: git("archive", RELEASE, ...PATHS) });
  copyFileSync(join(ROOT, FIELDS), join(FOLDER, FIELDS));
  const todays = [...readdirSync(join(ROOT, "pkg")).map((name) => `pkg/${name}`), "tests-wasm/e2e/node_modules"];
  for (const path of todays)
    if (existsSync(join(ROOT, path)) && !existsSync(join(FOLDER, path)))
      symlinkSync(join(ROOT, path), join(FOLDER, path));
}
