/** Deletes the cached copies of files that the owner has erased. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { rowsOf } from "../unsent/files.js";
import { cachedFiles, type Entry, remove } from "./cache.js";
import { hasCode } from "./error.js";
import { listAll } from "./manage.js";
import { Transfer } from "./transfer.js";

/** Deletes the files with these hashes, and all files of these lanes. */
export async function forgetFiles(remuda: Remuda, hashes: Set<string>, lanes: Set<string>): Promise<void> {
  const rows = rowsOf(remuda);
  const named = (await cachedFiles(rows)).filter(({ hash }) => hashes.has(hash));
  await remove(rows, named);
  if (lanes.size > 0) await remove(rows, await unlessElsewhere(remuda, await cachedOfTenant(remuda), lanes));
}

/** Deletes the files of the client's stream. */
export async function forgetAllFiles(remuda: Remuda): Promise<void> {
  await remove(rowsOf(remuda), await cachedOfTenant(remuda));
}

/** An entry that names no stream may be of any. */
async function cachedOfTenant(remuda: Remuda): Promise<Entry[]> {
  const { streamId: own, predecessors } = remuda.session;
  const entries = await cachedFiles(rowsOf(remuda));
  return entries.filter(({ streamId = own }) => streamId === own || predecessors.includes(streamId));
}

/** A reference names no lane. A cached file therefore stays only if the provider lists it in another one. */
async function unlessElsewhere(remuda: Remuda, entries: Entry[], lanes: Set<string>): Promise<Entry[]> {
  const hashes = entries.map(({ hash }) => hash).sort();
  const [first, last = ""] = [hashes[0], hashes.at(-1)];
  const elsewhere = new Set<string>();
  try {
    for await (const { hash, lane } of first ? listAll(new Transfer(remuda, {}), first) : []) {
      if (hash > last) break;
      if (!lanes.has(lane)) elsewhere.add(hash);
    }
  } catch (thrown) {
    if (!hasCode(thrown, "client/file-denied")) throw thrown;
  }
  return entries.filter(({ hash }) => !elsewhere.has(hash));
}
