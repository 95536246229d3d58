/** Whole data folders in a fixture. Each file is stored under its own path, compressed, with `.gz` appended. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

/** Git stores no folder named `.git`, which the owner's backup has. */
const toSaved = (path: string): string => `${path.replaceAll("/.git/", "/dot-git/")}.gz`;
const toOriginal = (path: string): string => path.replaceAll("/dot-git/", "/.git/").replace(/\.gz$/, "");

function filesIn(folder: string): string[] {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return paths.filter((path) => statSync(join(folder, path)).isFile());
}

/** Fails if the file exists, so a release's fixture is never overwritten. */
export function createFile(path: string, data: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, data, { flag: "wx" });
}

export function saveFolder(source: string, saved: string): void {
  for (const path of filesIn(source))
    createFile(join(saved, toSaved(path)), gzipSync(readFileSync(join(source, path))));
}

/** The original contents of a saved folder, by relative path. */
export function readFolder(saved: string): Record<string, Uint8Array> {
  const unzip = (path: string) => [toOriginal(path), gunzipSync(readFileSync(join(saved, path)))];
  return Object.fromEntries(filesIn(saved).map(unzip));
}

export function restoreFolder(saved: string, target: string): void {
  for (const [path, bytes] of Object.entries(readFolder(saved))) createFile(join(target, path), bytes);
}
