// @ts-check
// The npm package of the last release, for tests of an old tab or server beside today's.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** Only the last release's fixtures have the tarball. @type {(release: string) => string} */
const tarballOf = (release) => join(ROOT, "fixtures", release, "package.tgz");

/**
 * Returns the folder of the unpacked package. It is `node_modules/remuda` of a project in the checkout, so it finds its peers.
 * @type {() => string}
 */
export function lastReleasePackage() {
  const [release, ...others] = readdirSync(join(ROOT, "fixtures")).filter((name) => existsSync(tarballOf(name)));
  if (!release || others.length > 0) throw new Error("Exactly one folder of fixtures/ must have a package.tgz.");
  const folder = join(ROOT, ".cache", `package-${release}`, "node_modules", "remuda");
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  try {
    execFileSync("tar", ["-xzf", tarballOf(release), "-C", draft, "--strip-components=1"]);
    renameSync(draft, folder);
  } catch (thrown) {
    // Another test may have unpacked it meanwhile.
    if (!existsSync(folder)) throw thrown;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}
