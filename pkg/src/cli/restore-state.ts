/// <reference types="node" />
/** The owner's part of `remuda stream restore`: reading the surviving state, and changing it as one step. */
import { mkdir, realpath, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mapParallel, STATE_WRITES } from "../admin/base/each.js";
import type { Entries } from "../admin/restore/tenant-record.js";
import { isOwnKey } from "../admin/state/directory.js";
import { jsonObject } from "../common/http.js";
import { STATE_FOLDER } from "../node/defaults.js";
import { newFile } from "../node/file-names.js";
import { ignoreFolder } from "../node/private-files.js";
import { isDatabase, stateEntries, stateStore } from "../platform/node/state.js";

/** This entry lists the changes while they are written, and is "false" afterwards. Release 0.6.0 stored "true". */
export const JOURNAL = "restoring";

type Change = [key: string, before: string | null, after: string];

export interface SurvivingState {
  location: string;
  stored: Entries;
  /** The stored entries without the damaged ones, and with the remaining changes of an interrupted restore. */
  entries: Entries;
  damaged: string[];
}

export async function readSurviving(location: string): Promise<SurvivingState> {
  const stored = await stateEntries(location);
  const entries = new Map(stored);
  const journal = jsonObject(Buffer.from(stored.get(JOURNAL) ?? ""));
  for (const [key, before, after] of (journal?.changes ?? []) as Change[])
    if ((stored.get(key) ?? null) === before) entries.set(key, after);
  const damaged = [...entries]
    .filter(([key, text]) => isOwnKey(key) && !jsonObject(Buffer.from(text)))
    .map(([key]) => key);
  for (const key of [JOURNAL, ...damaged]) entries.delete(key);
  return { location, stored, entries, damaged };
}

/** Copies the state into a new folder, which works as a `--state`. Returns that folder. */
export async function keepAside({ location, stored }: SurvivingState): Promise<string> {
  const name = `before-${Date.now()}`;
  // The folder may be a mount point, whose parent cannot be written.
  const folder = isDatabase(location) ? `${STATE_FOLDER}.${name}` : join(location, name);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  ignoreFolder(await realpath(folder));
  await mapParallel([...stored], STATE_WRITES, ([key, value]) =>
    writeFile(newFile(folder, `${key}.json`), value, { mode: 0o600, flush: true }),
  );
  return folder;
}

/** The journal keeps a repeated restore from seeing a tenant's record half from each state. */
export async function writeState({ location, stored, entries }: SurvivingState, planned: Entries): Promise<void> {
  const store = stateStore(location);
  const swap = async (...change: Change): Promise<void> => {
    if (!(await store.compareAndSet(...change)))
      throw new Error("Another process has changed --state. Stop your servers, and run this command again.");
  };
  const changes = [...new Map([...entries, ...planned])]
    .map(([key, after]): Change => [key, stored.get(key) ?? null, after])
    .filter(([, before, after]) => before !== after);
  if (changes.length === 0 && (stored.get(JOURNAL) ?? "false") === "false") return;
  const journal = JSON.stringify({ changes });
  await swap(JOURNAL, stored.get(JOURNAL) ?? null, journal);
  await mapParallel(changes, STATE_WRITES, (change) => swap(...change));
  await swap(JOURNAL, journal, "false");
}
