/// <reference types="node" />
/** The copies of Remuda and its platform packages that a new application keeps in its own repository. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { jsonObject } from "../common/http.js";
import { packagePath } from "../node/files.js";

export interface OwnPackages {
  /** By package name: the value for `package.json`. */
  sources: Record<string, string>;
  /** By their paths in the application. */
  tarballs: Map<string, Buffer>;
}

/**
 * Takes the packages from the source that the surrounding project has them from, or else from this installation.
 * It never names a registry version by itself, because a stranger could own that.
 */
export function ownPackages(): OwnPackages {
  const { project, sources } = findProject();
  const tarballs = new Map<string, Buffer>();
  const paths = new Map<string, string>();
  for (const [name, source] of Object.entries(sources))
    if (source.startsWith("file:")) paths.set(name, resolve(project, source.slice("file:".length)));
  for (const [name, path] of otherPlatforms(paths.get("remuda"))) if (!sources[name]) paths.set(name, path);
  for (const [name, given] of paths) {
    // A tarball may have been deleted after its installation.
    const installed = name === "remuda" ? packagePath(".") : join(project, "node_modules", name);
    const path = [given, installed].find(existsSync);
    if (!path) throw new Error(`Nothing was written, because ${given} is missing. Put it back, or uninstall ${name}.`);
    const { file, bytes } = statSync(path).isFile() ? readTarball(path) : pack(path);
    tarballs.set(`vendor/${file}`, bytes);
    sources[name] = `file:vendor/${file}`;
  }
  return { sources, tarballs };
}

function findProject(): { project: string; sources: Record<string, string> } {
  for (let project = process.cwd(); project !== dirname(project); project = dirname(project)) {
    const path = join(project, "package.json");
    const manifest = statSync(path, { throwIfNoEntry: false })?.isFile() ? jsonObject(readFileSync(path)) : null;
    const all = Object.assign({}, manifest?.optionalDependencies, manifest?.devDependencies, manifest?.dependencies);
    const own = Object.entries<string>(all).filter(([name]) => /^remuda(-provider-.+)?$/.test(name));
    if (own.some(([name]) => name === "remuda")) return { project, sources: Object.fromEntries(own) };
  }
  return { project: packagePath("."), sources: { remuda: "file:." } };
}

/** The platform packages of the same version beside Remuda's tarball. The server may have another system than this machine. */
function otherPlatforms(tarball = ""): [name: string, path: string][] {
  const [, ending] = /^remuda(-\d.*\.tgz)$/.exec(basename(tarball)) ?? [];
  if (!ending || !existsSync(tarball)) return [];
  return readdirSync(dirname(tarball))
    .filter((file) => file.startsWith("remuda-provider-") && file.endsWith(ending))
    .map((file) => [file.slice(0, -ending.length), join(dirname(tarball), file)]);
}

function readTarball(path: string): { file: string; bytes: Buffer } {
  return { file: basename(path), bytes: readFileSync(path) };
}

function pack(folder: string): { file: string; bytes: Buffer } {
  const cwd = mkdtempSync(join(tmpdir(), "remuda-pack-"));
  try {
    // On Windows, npm is a script that only a shell runs.
    const shell = process.platform === "win32";
    const args = ["pack", shell ? `"${folder}"` : folder, "--ignore-scripts", "--offline", "--loglevel=error"];
    const { error, stderr, status } = spawnSync("npm", args, { cwd, shell, encoding: "utf8" });
    const [file] = readdirSync(cwd);
    if (status === 0 && file) return readTarball(join(cwd, file));
    throw new Error(
      `Nothing was written, because \`npm pack\` failed for ${folder}. Install Remuda from its tarball instead. ${error?.message ?? stderr}`,
    );
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
