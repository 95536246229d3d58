// @ts-check
// Packs the built package and a platform package for each target, and prints the path of each tarball:
//
//   node pkg/scripts/pack.mjs --out FOLDER [--strip] TARGET PROGRAMS_FOLDER [TARGET PROGRAMS_FOLDER]…
//
// `--strip` removes the symbols of development builds, which would be slow to compress.
import { execFile, execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";
import { platformOf } from "../dist/node/platform-package.js";

/** @import { Platform } from "../dist/node/platform-package.js" */

/** The platform packages, by Rust's target triple. @type {Record<string, Platform>} */
const PLATFORMS = {
  "aarch64-apple-darwin": platformOf("darwin", "arm64"),
  "x86_64-apple-darwin": platformOf("darwin", "x64"),
  "aarch64-unknown-linux-gnu": platformOf("linux", "arm64", "glibc"),
  "aarch64-unknown-linux-musl": platformOf("linux", "arm64", "musl"),
  "x86_64-unknown-linux-gnu": platformOf("linux", "x64", "glibc"),
  "x86_64-unknown-linux-musl": platformOf("linux", "x64", "musl"),
};

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const PACKAGE = join(ROOT, "pkg");

/** @type {(folder: string) => { version: string, license: string, files: string[], dependencies?: object }} */
const readManifest = (folder) => JSON.parse(fs.readFileSync(join(folder, "package.json"), "utf8"));

/** @type {(folder: string, manifest: object) => void} */
const writeManifest = (folder, manifest) =>
  fs.writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);

/** Bundles the dependencies, so that the tarball installs offline. @type {(folder: string) => void} */
function stageMain(folder) {
  const manifest = readManifest(PACKAGE);
  for (const name of [...manifest.files.filter((name) => !name.startsWith("!")), "README.md", "LICENSE"])
    fs.cpSync(join(PACKAGE, name), join(folder, name), { recursive: true });
  const direct = Object.keys(manifest.dependencies ?? {});
  const all = new Set(direct);
  for (const name of all) {
    const installed = join(ROOT, "node_modules", name);
    fs.cpSync(installed, join(folder, "node_modules", name), { recursive: true });
    for (const next of Object.keys(readManifest(installed).dependencies ?? {}))
      if (!fs.existsSync(join(installed, "node_modules", next))) all.add(next);
  }
  writeManifest(folder, { ...manifest, bundleDependencies: direct });
}

/** @type {(folder: string, target: string, programs: string, isStripped: boolean) => void} */
function stagePlatform(folder, target, programs, isStripped) {
  const platform = PLATFORMS[target];
  if (!platform) throw new Error(`${target} has no platform package. Use ${Object.keys(PLATFORMS).join(", ")}.`);
  const { name, os, cpu, libc } = platform;
  const { version, license } = readManifest(PACKAGE);
  fs.mkdirSync(join(folder, "bin"), { recursive: true });
  for (const program of ["remuda-provider", "remuda-dev-provider"]) {
    const path = join(folder, "bin", program);
    fs.copyFileSync(join(programs, program), path);
    fs.chmodSync(path, 0o755);
    if (isStripped) execFileSync("strip", [path], { stdio: ["ignore", "ignore", "inherit"] });
  }
  const licences = ["LICENSE-APACHE", "LICENSE-MIT"];
  for (const licence of licences) fs.copyFileSync(join(ROOT, licence), join(folder, licence));
  const description = `The native programs of Remuda for ${os} on ${cpu}.`;
  const usage = `Install it beside \`remuda\` ${version}, then run \`npx remuda host\` or \`npx remuda dev\`.`;
  fs.writeFileSync(join(folder, "README.md"), `# ${name}\n\n${description}\n${usage}\n`);
  writeManifest(folder, {
    name,
    version,
    description,
    license,
    os: [os],
    cpu: [cpu],
    libc: libc && [libc],
    files: ["bin", ...licences],
    // Yarn cannot run a program inside a zip file.
    preferUnplugged: true,
  });
}

/** Resolves to the tarball's path. @type {(folder: string, out: string) => Promise<string>} */
async function pack(folder, out) {
  const args = ["pack", "--loglevel=error", "--ignore-scripts", "--pack-destination", out];
  const { stdout } = await promisify(execFile)("npm", args, { cwd: folder });
  return join(out, stdout.trim());
}

/** The manual installs `remuda-*.tgz`, so tarballs of other versions must go. @type {(out: string) => void} */
function removeOtherVersions(out) {
  const ending = `-${readManifest(PACKAGE).version}.tgz`;
  for (const name of fs.readdirSync(out))
    if (/^remuda-.*\.tgz$/.test(name) && !name.endsWith(ending)) fs.rmSync(join(out, name));
}

const { values, positionals } = parseArgs({
  options: { out: { type: "string" }, strip: { type: "boolean" } },
  allowPositionals: true,
});
const { out, strip = false } = values;
if (!out || positionals.length % 2 !== 0)
  throw new Error("usage: node pkg/scripts/pack.mjs --out FOLDER [--strip] TARGET PROGRAMS_FOLDER…");
const stage = fs.mkdtempSync(join(tmpdir(), "remuda-pack-"));
try {
  const folders = [join(stage, "main")];
  stageMain(join(stage, "main"));
  while (positionals.length > 0) {
    const [target = "", programs = ""] = positionals.splice(0, 2);
    stagePlatform(join(stage, target), target, programs, strip);
    folders.push(join(stage, target));
  }
  fs.mkdirSync(out, { recursive: true });
  removeOtherVersions(out);
  console.log((await Promise.all(folders.map((folder) => pack(folder, resolve(out))))).join("\n"));
} finally {
  fs.rmSync(stage, { recursive: true });
}
