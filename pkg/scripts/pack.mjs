// @ts-check
// Packs the built package and this machine's platform package, and prints the path of each tarball:
//
//   node pkg/scripts/pack.mjs --out FOLDER --provider FILE --dev-provider FILE [--strip]
//
// `--strip` removes the symbols of development builds, which would be slow to compress.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { currentPlatform, programFile } from "../dist/node/platform-package.js";

/** @import { NativeProgram } from "../dist/node/platform-package.js" */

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

/** @type {(folder: string, programs: [NativeProgram, string][], isStripped: boolean) => void} */
function stagePlatform(folder, programs, isStripped) {
  const { name, os, cpu, libc } = currentPlatform();
  const { version, license } = readManifest(PACKAGE);
  fs.mkdirSync(join(folder, "bin"), { recursive: true });
  for (const [program, source] of programs) {
    const path = join(folder, programFile(program));
    fs.copyFileSync(source, path);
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

/** Returns the tarball's path. @type {(folder: string, out: string) => string} */
function pack(folder, out) {
  const args = ["pack", "--loglevel=error", "--ignore-scripts", "--pack-destination", out];
  const printed = execFileSync("npm", args, { cwd: folder, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  return join(out, printed.trim());
}

const { values } = parseArgs({
  options: {
    out: { type: "string" },
    provider: { type: "string" },
    "dev-provider": { type: "string" },
    strip: { type: "boolean" },
  },
});
const { out, provider, "dev-provider": devProvider, strip = false } = values;
if (!out || !provider || !devProvider)
  throw new Error("usage: node pkg/scripts/pack.mjs --out FOLDER --provider FILE --dev-provider FILE [--strip]");
const stage = fs.mkdtempSync(join(tmpdir(), "remuda-pack-"));
try {
  const [main, platform] = [join(stage, "main"), join(stage, "platform")];
  /** @type {[NativeProgram, string][]} */
  const programs = [
    ["remuda-provider", provider],
    ["remuda-dev-provider", devProvider],
  ];
  stagePlatform(platform, programs, strip);
  stageMain(main);
  fs.mkdirSync(out, { recursive: true });
  for (const folder of [main, platform]) console.log(pack(folder, resolve(out)));
} finally {
  fs.rmSync(stage, { recursive: true });
}
