/// <reference types="node" />
/**
 * The names of Remuda's files on disk. `crate/store/src/embedded/file_names.rs` has the same rule for the provider.
 *
 * Vite's development server serves every file of a project, except those named `.env.*` and those below a folder
 * named `.git`. Tools that copy a project leave out such a folder. A new file in the project's private folder
 * therefore gets the prefix `.env.`. An existing file keeps its name, wherever its folder is moved.
 */
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";

export const PRIVATE_FOLDER = ".remuda-private";
export const UNSERVED_PREFIX = ".env.";

/** A file's name without the prefix. */
export function plainName(name: string): string {
  return name.startsWith(UNSERVED_PREFIX) ? name.slice(UNSERVED_PREFIX.length) : name;
}

/** The path that a new file gets. */
export function newFile(folder: string, name: string): string {
  const folders = resolve(process.cwd(), folder).split(sep);
  const privateAt = folders.lastIndexOf(PRIVATE_FOLDER);
  // Release 0.8.0 kept its files below `.git`, and backup jobs know their names.
  const needsPrefix = privateAt >= 0 && !folders.includes(".git", privateAt);
  return join(folder, (needsPrefix ? UNSERVED_PREFIX : "") + plainName(name));
}

/** The path of the file if it exists, and otherwise the path that it will get. Throws if it has both names. */
export function storedFile(...parts: string[]): string {
  const path = join(...parts);
  const [folder, name] = [dirname(path), plainName(basename(path))];
  const candidates = [join(folder, name), join(folder, UNSERVED_PREFIX + name)];
  const [found, other] = candidates.filter((it) => existsSync(resolve(process.cwd(), it)));
  if (other) throw new Error(`Both ${found} and ${other} exist. Move the outdated one out of that folder.`);
  return found ?? newFile(folder, name);
}
