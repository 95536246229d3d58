/// <reference types="node" />
/** The files and folders with Remuda's secrets. They stay out of `git add`, wherever the user has put them. */
import {
  appendFileSync,
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { plainName } from "./file-names.js";

export const GIT_IGNORE = ".gitignore";

/** The files of a provider's data, a client's storage and a folder of backups. */
const OWN_FILE =
  /^(provider\.(redb|wal)|streams|\d+\.(pid|native)|remuda\.lock|.*\.remuda-db(-\w+)?|backup-\d+|\.DS_Store)$/;

/** Creates a folder that only this user can read, if it is missing, and makes git ignore it. */
export function createPrivateFolder(path: string): void {
  const first = mkdirSync(resolve(path), { recursive: true, mode: 0o700 });
  for (let folder = resolve(path); first && folder.length >= first.length; folder = dirname(folder)) syncParent(folder);
  ignoreFolder(path);
}

/** Makes a new entry of a folder durable. Windows cannot open a folder as a file, and journals such changes by itself. */
export function syncParent(path: string): void {
  if (process.platform === "win32") return;
  const fd = openSync(dirname(path), "r");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Makes git ignore an existing folder. A folder with the user's own files, such as the project, stays as it is. */
export function ignoreFolder(path: string): void {
  warnOnFailure(path, () => {
    const names = readdirSync(path);
    if (names.includes(GIT_IGNORE)) return;
    const hasOwnName = basename(resolve(path)).startsWith(".remuda");
    if (hasOwnName || names.every((name) => OWN_FILE.test(plainName(name))))
      writeFileSync(join(path, GIT_IGNORE), "*\n");
  });
}

/** Adds a file of a project to the `.gitignore` beside it. So it does with the draft that replaces a key file. */
export function ignoreFile(path: string): void {
  const name = basename(path);
  const line = `/${name.replace(/[\\*?[]/g, "\\$&")}`;
  const covering = [name, ...(name.startsWith(".remuda") ? [".remuda*"] : [])];
  warnOnFailure(path, () => addPatterns(dirname(resolve(path)), [line, `${line}.new`], covering));
}

/** Makes git ignore some files of a folder that may also have the user's own. */
export function ignoreMatching(folder: string, patterns: [string, ...string[]]): void {
  warnOnFailure(join(folder, patterns[0]), () => addPatterns(resolve(folder), patterns, []));
}

/** Adds nothing if the folder's list has the first pattern, or a covering one. */
function addPatterns(folder: string, patterns: [string, ...string[]], covering: string[]): void {
  if (!isInProject(folder)) return;
  const list = join(folder, GIT_IGNORE);
  const text = existsSync(list) ? readFileSync(list, "utf8") : "";
  const known = ["*", patterns[0], ...covering];
  if (text.split(/\r?\n/).some((each) => known.includes(each))) return;
  const separator = text === "" || text.endsWith("\n") ? "" : "\n";
  appendFileSync(list, `${separator}${patterns.join("\n")}\n`);
}

/** A package may get its repository later. */
function isInProject(folder: string): boolean {
  if ([".git", "package.json"].some((name) => existsSync(join(folder, name)))) return true;
  return dirname(folder) !== folder && isInProject(dirname(folder));
}

/** Turns a failure of the file system into a warning. A server must start from a read-only copy of its project too. */
export function warnOnFailure(path: string, write: () => void): void {
  try {
    write();
  } catch (thrown) {
    const { code, message } = thrown as NodeJS.ErrnoException;
    if (code === undefined) throw thrown;
    process.emitWarning(`Add ${path} to your ${GIT_IGNORE}, because it has secrets. Remuda could not: ${message}`);
  }
}
