// @ts-check
// The files of a release, from git.
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** Releases 0.5.0 and 0.6.0. */
export const RELEASES = ["76535123", "7b1301cf"];
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** Some stories run the programs of the release's own manual, and some read its wire types. */
const PATHS = ["examples", "tests-wasm", "webdriver.json", "pkg/docs", "pkg/README.md", "pkg/test", "crate/wire/src"];
/** One story demands a row here for each field of the provider's answers. A new field breaks no program. */
const FIELDS = "tests-wasm/world/lies/fields.tsv";

/** @type {(...args: string[]) => Buffer} */
export const git = (...args) => execFileSync("git", args, { cwd: ROOT, maxBuffer: 1 << 28 });

/** Returns a folder with the release's tests and examples, around today's package. @type {(release: string) => string} */
export function unpack(release) {
  const folder = join(ROOT, ".cache", `promise-${release}`);
  try {
    git("cat-file", "-e", `${release}^{commit}`);
  } catch (cause) {
    throw new Error(`This clone lacks the commit ${release}. Run \`git fetch --unshallow\`.`, { cause });
  }
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  execFileSync("tar", ["-x", "-C", folder], { input: git("archive", release, ...PATHS) });
  copyFileSync(join(ROOT, FIELDS), join(folder, FIELDS));
  const todays = [...readdirSync(join(ROOT, "pkg")).map((name) => `pkg/${name}`), "tests-wasm/e2e/node_modules"];
  for (const path of todays)
    if (existsSync(join(ROOT, path)) && !existsSync(join(folder, path)))
      symlinkSync(join(ROOT, path), join(folder, path));
  return folder;
}
