/**
 * An unsent file is an `edit` row under its stream's id, or a `disputed` row while a page holds it. That row has the file's key.
 * The encrypted parts are rows beside it.
 */

import type { Remuda } from "../cbqs/page/remuda.js";
import { jsonObject } from "../common/http.js";
import { type Row, RowStore } from "../documents/row-store.js";
import { type Change, documentTableOf, type RowKey } from "../documents/table.js";
import { lockName } from "../runtime/locks.js";
import { FILES, releaseRows, withVerdict } from "./edits.js";
import type { StreamWork, WorkStore } from "./work.js";

export const PARTS = "queued";
/** The event of a client without a channel, after an entry was added or removed. */
export const QUEUE_CHANGE = "file-queue";

export interface FileWork<Reference = { hash: string; name?: string }> extends StreamWork {
  kind: "file";
  reference: Reference;
  row: Row;
}

const stores = new WeakMap<Remuda, RowStore>();

/** The rows of a user's queued and cached files. They belong to no stream, so they outlive a recovery as references do. */
export function rowsOf(remuda: Remuda): RowStore {
  const rows = stores.get(remuda) ?? RowStore.confirmed(remuda, FILES);
  stores.set(remuda, rows);
  return rows;
}

/** Names the channel and the locks of a user's queues. */
export function queueName({ session }: Remuda): string {
  return lockName(QUEUE_CHANGE, session.store.id);
}

export function announceQueue(remuda: Remuda): void {
  const tabs = remuda.session.store.channel(queueName(remuda));
  tabs?.postMessage(null);
  tabs?.close();
  if (!tabs) remuda.dispatchEvent(new Event(QUEUE_CHANGE));
}

/** Those of all streams. Each ends with its file's hash. A release turns a `disputed` row into an `edit`, so this order misses none. */
export async function entryKeys({ table, owner }: Pick<RowStore, "table" | "owner">): Promise<RowKey[]> {
  return [...(await table.keys([owner, "disputed"])), ...(await table.keys([owner, "edit"]))];
}

/** A file that is not queued is no error. The same transaction stores the rows that `marksOf` gives for its entries. */
export async function removeFile(
  remuda: Remuda,
  hash: string,
  marksOf = (_entries: RowKey[]): Change[] => [],
): Promise<void> {
  const { table, owner } = rowsOf(remuda);
  const entries = (await entryKeys({ table, owner })).filter((key) => key.at(-1)?.endsWith(hash));
  if (entries.length === 0) return;
  const changes = [...entries, ...(await table.keys([owner, PARTS, hash]))].map((key): Change => [key, undefined]);
  await table.write([...changes, ...marksOf(entries)]);
  announceQueue(remuda);
}

export const files: WorkStore<FileWork> = {
  async listOfUser({ store }) {
    const keys = await entryKeys({ table: documentTableOf(store.profile), owner: store.id + FILES });
    // A file that is released or carried meanwhile has two keys with one id.
    return [...new Set(keys.map((key) => key.at(-1)))].map(() => ({ kind: "file", lane: "" }));
  },

  async list(remuda) {
    const { streamId } = remuda.session;
    const rows = await rowsOf(remuda).read(streamId, "edit", "disputed");
    return rows.map((row) => {
      const entry = jsonObject(row.bytes) as Pick<FileWork, "lane" | "reference">;
      return { ...entry, kind: "file", streamId, page: row.page, row };
    });
  },

  async settle(remuda, verdicts) {
    if (verdicts.pages.length === 0) return;
    const work = await files.list(remuda);
    const released = withVerdict(work, verdicts, "release").map(({ row }) => row);
    await releaseRows(rowsOf(remuda), remuda.session.streamId, released);
    await files.discard(remuda, withVerdict(work, verdicts, "discard"));
  },

  async discard(remuda, work) {
    for (const { reference } of work) await removeFile(remuda, reference.hash);
  },
};
