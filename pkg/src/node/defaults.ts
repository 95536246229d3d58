/// <reference types="node" />
/**
 * The provider, token and places that an owner in Node.js gets when it names none. Paths are relative to the working directory.
 *
 * Vite's development server serves every file of a project, except those named `.env.*` and those below a folder named `.git`.
 * The state and the provider's data have many files, so they lie below such a folder. It is no repository.
 * The key file lies beside that folder, so that a copy which leaves out `.git` still has it.
 */
import { readFileSync, realpathSync } from "node:fs";
import { WorkerError } from "../common/worker-error.js";
import { ignoreFile } from "./private-files.js";

export const PRIVATE_FOLDER = ".remuda-private";
export const UNSERVED_FOLDER = `${PRIVATE_FOLDER}/.git`;

export const DEFAULT_URL = "http://127.0.0.1:8339";
export const KEYS_FILE = `${PRIVATE_FOLDER}/.env.keys.json`;
export const STATE_FOLDER = `${UNSERVED_FOLDER}/state`;
export const DEV_FOLDER = `${UNSERVED_FOLDER}/dev`;
export const HOST_FOLDER = `${UNSERVED_FOLDER}/host`;
export const BACKUPS_FOLDER = `${UNSERVED_FOLDER}/backups`;

/** The places of release 0.7.0. Its programs name them, so these files are used where they are, and never moved. */
export const EARLIER = { keys: ".remuda-keys.json", state: ".remuda-state", dev: ".remuda" } as const;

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
  const path = existingOf(KEYS_FILE, EARLIER.keys) ?? KEYS_FILE;
  if (path === EARLIER.keys) ignoreFile(`${realpathSync(".")}/${path}`);
  return path;
}

/** A folder, which may be missing, or the URL of a database. */
export function defaultState(): string {
  const location = variable("REMUDA_STATE") ?? existingOf(STATE_FOLDER, EARLIER.state);
  // A server that reads the earlier key file names the earlier folder, even if it has not created it yet.
  return location ?? (exists(EARLIER.keys) ? EARLIER.state : STATE_FOLDER);
}

/** The data folder of `remuda dev`. */
export function defaultDevFolder(): string {
  return existingOf(DEV_FOLDER, EARLIER.dev) ?? DEV_FOLDER;
}

/** Reads text as editors and shells save it: UTF-8, or UTF-16 with a byte order mark. */
export function readText(path: string): string {
  const bytes = readFileSync(path);
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
  return new TextDecoder(encoding).decode(bytes);
}

/** Throws if both exist. With the wrong one, a command would act on other members than the server has. */
function existingOf(current: string, earlier: string): string | undefined {
  const [hasCurrent, hasEarlier] = [exists(current), exists(earlier)];
  if (hasCurrent && hasEarlier) {
    const details = `both ${current} and ${earlier} exist; name the one that your server uses, or move the other away`;
    throw WorkerError.client("client/invalid-argument", details);
  }
  if (hasCurrent) return current;
  return hasEarlier ? earlier : undefined;
}

/** A path that cannot be examined counts as existing, so that its reader reports the cause. */
function exists(path: string): boolean {
  try {
    return Boolean(realpathSync(path));
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code !== "ENOENT";
  }
}
