/// <reference types="node" />
/**
 * A project's record that its keys have had a state. It lies beside the key file, so a copy with the keys has it too.
 *
 * Keys without a state look like a new project. If the provider's data is gone too, a server would create empty
 * streams and admit removed members. With this record it refuses to start.
 * Each line has an owner's address and one place of its state.
 */
import { createHash } from "node:crypto";
import { appendFileSync } from "node:fs";
import { dirname, isAbsolute, relative, resolve, sep } from "node:path";
import type { StateOfKeys } from "../../admin/provider/platform.js";
import { entryName } from "../../admin/state/directory.js";
import { hasEntries } from "../../admin/state/folder-store.js";
import { RemudaError } from "../../common/error.js";
import { EARLIER_KEYS_FILE, isProjectState, KEYS_FILE, readText, variable } from "../../node/defaults.js";
import { ignoreFile } from "../../node/private-files.js";
import { isDatabase } from "./state.js";

const SUFFIX = ".has-state";
/** The place of a state in a database. Its URL may have a password. */
const DATABASE = "PostgreSQL";
/** A key file may be a mounted secret, beside which nobody can write. A named one may lack its folder. */
const UNWRITABLE = ["EROFS", "EACCES", "EPERM", "ENOENT"];

/** Throws `admin/state-stale` if `state` is an empty folder, although the project has had a state. */
export function requireState({ keys, state }: StateOfKeys): void {
  if (typeof state !== "string" || isDatabase(state)) return;
  const record = recordOf(keys.owner);
  if (!record) return;
  const places = placesIn(record, keys.owner);
  // Another place that the caller has chosen is a second system, such as a drill or a test.
  const isExpected = places.includes(placeOf(state)) || (places.length > 0 && isUsualPlace(state, record));
  if (!isExpected || hasTenants(state, keys.owner)) return;
  throw new RemudaError({
    code: "admin/state-stale",
    remedy: "surface",
    meaning:
      "This project's state is missing, so a start would lose its data and admit removed members. " +
      "Copy the state here, name it in REMUDA_STATE, or run `remuda stream restore` with a backup. " +
      "If only the provider's data is left, run `remuda stream confirm-members` for each stream. " +
      `To start again without any data, delete ${record}.`,
    details: `${state} has no tenant, and the state was in ${places.join(" and ")}`,
  });
}

/** Records the place of `state`, if that has entries and belongs to the project. */
export function recordState({ keys, state }: StateOfKeys): void {
  if (typeof state !== "string") return;
  const [place, record] = [placeOf(state), recordOf(keys.owner)];
  if (!record || placesIn(record, keys.owner).includes(place)) return;
  const isForeign = isAbsolute(place) && state !== variable("REMUDA_STATE") && !isUsualPlace(state, record);
  if (isForeign) return;
  if (place !== DATABASE && !hasTenants(state, keys.owner)) return;
  try {
    appendFileSync(absolute(record), `${keys.owner} ${place}\n`, { flush: true });
    ignoreFile(absolute(record));
  } catch (thrown) {
    if (!UNWRITABLE.includes((thrown as NodeJS.ErrnoException).code ?? "")) throw thrown;
  }
}

/** The owner's summary does not count, because a recovery that finds no tenant writes it too. */
function hasTenants(state: string, owner: string): boolean {
  const summary = createHash("sha256").update(entryName(owner, "summary", ""));
  return hasEntries(absolute(state), summary.digest("hex"));
}

/** Whether the folder is a default, or is named `state` and lies beside the key file, as the starter's does. */
function isUsualPlace(state: string, record: string): boolean {
  return isProjectState(placeOf(state)) || absolute(state) === absolute(`${dirname(record)}/state`);
}

/**
 * The path of the record, which may be missing. Keys that are in no key file of the project have none.
 * A server that gets its keys from elsewhere can name the record's place with a `REMUDA_KEYS_FILE` that does not exist.
 */
function recordOf(owner: string): string | undefined {
  const named = variable("REMUDA_KEYS_FILE");
  const keyFiles = [named ?? [], KEYS_FILE, EARLIER_KEYS_FILE].flat();
  const keyFile = keyFiles.find((path) => textOf(path).includes(`"${owner}"`));
  const place = keyFile ?? (named && textOf(named) === "" ? named : undefined);
  return place && place + SUFFIX;
}

function placesIn(record: string, owner: string): string[] {
  const lines = textOf(record).split(/\r?\n/);
  const places = lines.filter((line) => line.startsWith(`${owner} `)).map((line) => line.slice(owner.length + 1));
  return [...new Set(places)];
}

/** A folder within the project has a relative path, so that it stays the same in a copy. */
function placeOf(state: string): string {
  if (isDatabase(state)) return DATABASE;
  const parts = relative(process.cwd(), absolute(state)).split(sep);
  return parts[0] === ".." ? absolute(state) : parts.join("/");
}

/** A program that was given its keys may have no key file, or no right to read it. */
function textOf(path: string): string {
  try {
    return readText(path);
  } catch (thrown) {
    if (["ENOENT", "ENOTDIR", "EACCES"].includes((thrown as NodeJS.ErrnoException).code ?? "")) return "";
    throw thrown;
  }
}

function absolute(path: string): string {
  return resolve(process.cwd(), path);
}
