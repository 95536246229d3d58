/// <reference types="node" />
/** The provider, token and places that an owner in Node.js gets when it names none. Paths are relative to the working directory. */
import { readFileSync, realpathSync } from "node:fs";
import { WorkerError } from "../common/worker-error.js";
import { PRIVATE_FOLDER } from "./file-names.js";
import { ignoreFile, ignoreFolder } from "./private-files.js";

export const DEFAULT_URL = "http://127.0.0.1:8339";
export const KEYS_FILE = `${PRIVATE_FOLDER}/.env.keys.json`;
export const STATE_FOLDER = `${PRIVATE_FOLDER}/state`;
export const DEV_FOLDER = `${PRIVATE_FOLDER}/dev`;
export const HOST_FOLDER = `${PRIVATE_FOLDER}/host`;
export const BACKUPS_FOLDER = `${PRIVATE_FOLDER}/backups`;

// Programs and backup jobs name the places of earlier releases. Their files are used where they are, and never moved.
export const EARLIER_KEYS_FILE = ".remuda-keys.json";
export const STATE_OF_0_7 = ".remuda-state";
export const STATE_OF_0_8 = `${PRIVATE_FOLDER}/.git/state`;
const STATES = [STATE_FOLDER, STATE_OF_0_8, STATE_OF_0_7];

/** An empty variable counts as unset. */
export function variable(name: string): string | undefined {
  return process.env[name]?.trim() || undefined;
}

export function defaultUrl(): string {
  return variable("REMUDA_URL") ?? DEFAULT_URL;
}

export function defaultToken(): string | undefined {
  return process.env.REMUDA_OPERATOR_TOKEN;
}

/** The path of the key file, which may be missing. */
export function defaultKeyFile(): string {
  return variable("REMUDA_KEYS_FILE") ?? projectKeyFile();
}

/** The key file of the working directory, whatever `REMUDA_KEYS_FILE` says. It may be missing. */
export function projectKeyFile(): string {
  const path = existingOf(KEYS_FILE, EARLIER_KEYS_FILE);
  if (path === EARLIER_KEYS_FILE) ignoreFile(`${realpathSync(".")}/${path}`);
  // A copy of the project may lack its `.gitignore` files.
  if (path === KEYS_FILE) ignoreFolder(`${realpathSync(".")}/${PRIVATE_FOLDER}`);
  return path ?? KEYS_FILE;
}

/** A folder, which may be missing, or the URL of a database. */
export function defaultState(): string {
  const location = variable("REMUDA_STATE") ?? existingOf(...STATES);
  // A server that reads the earlier key file names the earlier folder, even if it has not created it yet.
  return location ?? (exists(EARLIER_KEYS_FILE) ? STATE_OF_0_7 : STATE_FOLDER);
}

/** Whether Remuda would find this state folder without an option or a variable. */
export function isProjectState(path: string): boolean {
  return STATES.includes(path);
}

/** The data folder of `remuda dev`. */
export function defaultDevFolder(): string {
  return existingOf(DEV_FOLDER, `${PRIVATE_FOLDER}/.git/dev`, ".remuda") ?? DEV_FOLDER;
}

/** The data folder of `remuda host`. */
export function defaultHostFolder(): string {
  return existingOf(HOST_FOLDER, `${PRIVATE_FOLDER}/.git/host`) ?? HOST_FOLDER;
}

/** The folder for the backups of `remuda host`. */
export function defaultBackupsFolder(): string {
  return existingOf(BACKUPS_FOLDER, `${PRIVATE_FOLDER}/.git/backups`) ?? BACKUPS_FOLDER;
}

/** Reads text as editors and shells save it: UTF-8, or UTF-16 with a byte order mark. */
export function readText(path: string): string {
  const bytes = readFileSync(path);
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
  return new TextDecoder(encoding).decode(bytes);
}

/** Throws if two exist. With the wrong one, a command would act on other members than the server has. */
function existingOf(...paths: string[]): string | undefined {
  const [found, other] = paths.filter(exists);
  if (!other) return found;
  const details = `both ${found} and ${other} exist; name the one that your server uses, or move the other away; after a failed start in a copy, the newer one is empty`;
  throw WorkerError.client("client/invalid-argument", details);
}

/** A path that cannot be examined counts as existing, so that its reader reports the cause. */
function exists(path: string): boolean {
  try {
    return Boolean(realpathSync(path));
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code !== "ENOENT";
  }
}
