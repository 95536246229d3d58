/// <reference types="node" />
/** The files of a backup. It lists them in the format of `sha256sum`. */
import { createHash } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { mkdir, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative, resolve, sep } from "node:path";
import { mapParallel, STATE_WRITES } from "../admin/base/each.js";
import { invalid } from "../common/arguments.js";
import { EARLIER_KEYS_FILE, KEYS_FILE, STATE_FOLDER, STATE_OF_0_7, STATE_OF_0_8 } from "../node/defaults.js";
import { newFile, PRIVATE_FOLDER, plainName, storedFile } from "../node/file-names.js";
import { createPrivateFolder, GIT_IGNORE } from "../node/private-files.js";
import { isDatabase, stateEntries } from "../platform/node/state.js";

export const CHECKSUMS = "SHA256SUMS";
export const ROOT_FILE = "provider.redb";
/** The provider writes one line into it for each part that the backup lacks. */
export const PROBLEMS_FILE = "INCOMPLETE";

export interface Verification {
  files: number;
  damaged: string[];
  missing: string[];
  unlisted: string[];
}

/** Copies the key file and the state into a new folder below `parent`, which only this user can read. */
export async function backUpOwner(
  parent: string,
  keys: string,
  state: string,
): Promise<{ folder: string; states: number }> {
  const key = await readFile(keys).catch(({ code }: NodeJS.ErrnoException) => {
    throw invalid("--keys", "a readable file from `remuda keygen`", `${keys} (${code})`);
  });
  const places = placesOf(keys, state);
  const files = new Map<string, Buffer>([[places.keys, key]]);
  const entries = await stateEntries(state).catch((thrown: Error) => {
    if (!isDatabase(state)) throw thrown;
    console.error(`The state in PostgreSQL cannot be read, so only the keys are copied: ${thrown.message}`);
    return [];
  });
  for (const [key, value] of entries)
    files.set(newFile(places.state, `${key}.json`).replaceAll(sep, "/"), Buffer.from(value));
  const states = files.size - 1;
  if (states === 0 && !isDatabase(state))
    throw invalid("--state", "the folder that your servers use as `state`", state);
  const lines = [...files].map(([name, bytes]) => `${createHash("sha256").update(bytes).digest("hex")}  ${name}\n`);
  const folder = join(parent, `owner-${Date.now()}`);
  createPrivateFolder(folder);
  if (places.keys === KEYS_FILE) createPrivateFolder(join(folder, PRIVATE_FOLDER));
  const write = async ([name, bytes]: [string, Uint8Array]): Promise<void> => {
    await mkdir(dirname(join(folder, name)), { recursive: true, mode: 0o700 });
    await writeFile(join(folder, name), bytes, { flag: "wx", mode: 0o600, flush: true });
  };
  await mapParallel([...files], STATE_WRITES, write);
  // The list is written last, so an interrupted backup does not verify.
  await write([basename(newFile(folder, CHECKSUMS)), Buffer.from(lines.join(""))]);
  return { folder, states };
}

/** The copy has the layout of the project, so that copying it back restores both. */
function placesOf(keys: string, state: string): { keys: string; state: string } {
  if (basename(keys) === EARLIER_KEYS_FILE) return { keys: EARLIER_KEYS_FILE, state: STATE_OF_0_7 };
  return { keys: KEYS_FILE, state: resolve(state).endsWith(join(STATE_OF_0_8)) ? STATE_OF_0_8 : STATE_FOLDER };
}

/** Compares a backup of the provider or of the owner with its list. It changes nothing. */
export async function verifyBackup(folder: string): Promise<Verification> {
  const list = await readFile(storedFile(folder, CHECKSUMS), "utf8").catch(({ code }: NodeJS.ErrnoException) => {
    throw invalid(
      "FOLDER",
      `a finished backup of release 0.4.0 or later, which has ${CHECKSUMS}`,
      `${folder} (${code})`,
    );
  });
  const listed = new Map(
    Array.from(list.matchAll(/^([\da-f]{64}) {2}(.+?)\r?$/gm), ([, sum, name = ""]) => [name, sum]),
  );
  const result: Verification = { files: 0, damaged: listed.size > 0 ? [] : [CHECKSUMS], missing: [], unlisted: [] };
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    const name = relative(folder, path).replaceAll(sep, "/");
    if (!entry.isFile() || plainName(name) === CHECKSUMS || (isStray(entry.name) && !listed.has(name))) continue;
    result.files += 1;
    if (!listed.has(name)) result.unlisted.push(name);
    else if (listed.get(name) !== (await sha256(path))) result.damaged.push(name);
    listed.delete(name);
  }
  return { ...result, missing: [...listed.keys()] };
}

/** Whether this file is no data: a `.gitignore`, or a file that a file manager adds to the folders that it shows. */
export function isStray(name: string): boolean {
  return name === GIT_IGNORE || /^(\.DS_Store|\._.+|Thumbs\.db|desktop\.ini)$/i.test(name);
}

export async function readProblems(backup: string): Promise<string[]> {
  const file = storedFile(backup, PROBLEMS_FILE);
  return existsSync(file) ? (await readFile(file, "utf8")).trim().split("\n") : [];
}

/** Topics and feeds have folders beside those of the streams. */
export async function streamIdsIn(backup: string): Promise<string[]> {
  const folder = join(backup, "streams");
  return existsSync(folder) ? (await readdir(folder)).filter((name) => /^[0-9a-f]{64}$/.test(name)) : [];
}

/** For a backup without a sealed state: whether it has streams, or is a copy of the owner's keys alone. */
export async function needsState(backup: string): Promise<boolean> {
  if (existsSync(storedFile(backup, ROOT_FILE))) return (await streamIdsIn(backup)).length > 0;
  return ![STATE_FOLDER, STATE_OF_0_8, STATE_OF_0_7].some((state) => existsSync(join(backup, state)));
}

export async function folderBytes(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(folder, { recursive: true })) bytes += (await stat(join(folder, name))).size;
  return bytes;
}

async function sha256(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return hash.digest("hex");
}
