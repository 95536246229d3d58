/**
 * An unsent edit is an `edit` row of its document, or a `disputed` row while a page holds it.
 * A page that unloads before that row is stored leaves the edit in localStorage.
 * An edit that was made before its client opened has no user or stream yet. `yjs/safety-net.ts` claims it.
 */

import type { HeldAction } from "../cbqs/held.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { encode, UPDATE } from "../documents/message.js";
import { laneOfRescued, type Rescued, rescued } from "../documents/rescued-edits.js";
import {
  documentChannel,
  isOwnEdit,
  originOf,
  type Row,
  RowStore,
  rowId,
  type StoredRow,
} from "../documents/row-store.js";
import { type Change, documentTableOf, isInBrowser, type RowKey, type Table } from "../documents/table.js";
import { earlyEdits, removeRescued, rescuedIds } from "../keys/document-rows.js";
import type { StreamWork, Verdicts, Work, WorkStore } from "./work.js";

/** Ends the owner of a user's files, whose rows share the table with documents. */
export const FILES = "files";

export interface EditWork extends StreamWork, Pick<Row, "origin"> {
  kind: "edit";
  /** The id of its row, or its id in localStorage. */
  id: string;
  /** Undefined in localStorage. */
  key?: RowKey;
}

type Found = Omit<EditWork, "streamId">;

/** A release turns a `disputed` row into an `edit`, so this order of reads misses none. */
const KINDS = ["disputed", "edit", "state"];

/** By key, the rows of the latest listing. Rows never change, and a page may list them every second. */
const listed = new WeakMap<Table, Map<string, Found>>();

/** The name that stands for all unconfirmed pages of release 0.4.0, whose rows name no page. `owner` ends with their stream's id. */
export function pageOfRelease4(owner: string): string {
  return `0.4.0 ${owner.slice(-64, -32)}`;
}

export function withVerdict<Item extends StreamWork>(work: Item[], { actionOf }: Verdicts, action: HeldAction): Item[] {
  return work.filter(({ page }) => page && actionOf(page) === action);
}

/** The lanes in which the user has edited a document. */
export function editedLanes(work: Work[]): Set<string> {
  return new Set(work.filter(({ kind, isBase }) => kind === "edit" && !isBase).map(({ lane }) => lane));
}

/** The edits of `store` in localStorage whose name starts with `prefix`. A name is the holding page, if any, and the lane. */
export async function unloadedEdits({ table, owner }: RowStore, prefix: string): Promise<Rescued[]> {
  return isInBrowser(table) ? rescued(owner + prefix) : [];
}

/** An open tab would otherwise get stored edits from their copy in the outbox, take them for a stranger's, and call them saved. */
export function shareEdits(remuda: Remuda, lane: string, rows: Row[]): void {
  const tabs = documentChannel(remuda, lane);
  for (const { bytes, origin } of rows) if (!origin) tabs?.postMessage(encode(UPDATE, [], bytes));
  tabs?.close();
}

/** Makes these held rows of a lane the user's own. */
export async function releaseRows(store: RowStore, lane: string, held: Row[]): Promise<void> {
  const own = held.map(({ page: _, ...row }): Row => ({ ...row, kind: "edit" }));
  if (own.length > 0) await store.write(lane, own, held);
}

/** It decrypts nothing, so it works after the browser has lost its key. */
async function describeRows(table: Table, keys: RowKey[]): Promise<Found[]> {
  const known = listed.get(table);
  const unknown = keys.filter((key) => key[1] !== "state" && !known?.has(`${key}`));
  const stored = unknown.length > 0 ? await table.values<StoredRow>(...unknown) : [];
  const rows = new Map(stored.map((row) => [row.kind + row.id, row]));
  const work = keys.flatMap((key): Found | [] => {
    const [owner = "", kind, lane = "", id = ""] = key;
    if (kind === "state") return { kind: "edit", lane, id, key, page: null, isBase: true };
    const row = rows.get(kind + id);
    if (!row) return known?.get(`${key}`) ?? [];
    const page = kind === "disputed" ? (row.page ?? pageOfRelease4(owner)) : null;
    const origin = originOf(row);
    return { kind: "edit", lane, id, key, page, origin, isBase: !isOwnEdit({ origin }) };
  });
  listed.set(table, new Map(work.map((it) => [`${it.key}`, it])));
  return work;
}

export const edits: WorkStore<EditWork> = {
  async listOfUser({ store, typists }) {
    const table = documentTableOf(store.profile);
    const keys = await table.keys([]);
    const own = keys.filter(([owner]) => owner?.startsWith(store.id) && owner !== store.id + FILES);
    // An early edit stays under its document's name while its copy is held under the lane. Its key ends with that copy's id.
    const ids = new Set(own.map(([, , , id]) => id));
    const uncopied = keys.filter(([, , , id]) => !ids.has(id?.split(" ").at(-1)));
    const lanes = [...earlyEdits(uncopied, typists).names, ...rescuedIds(store.id).map(laneOfRescued)];
    const rows = own.filter(([, kind = ""]) => KINDS.includes(kind));
    return [
      ...lanes.map((lane): Work => ({ kind: "edit", lane })),
      ...(await describeRows(table, rows)),
      // Release 0.6.0 stored held appends among the documents.
      ...own.filter(([, kind]) => kind === "append").map((): Work => ({ kind: "append", lane: "" })),
    ];
  },

  async list(remuda, isAboutHeld) {
    const { table, owner } = RowStore.of(remuda);
    // An edit leaves localStorage only after its row is stored.
    const unloaded = (isInBrowser(table) ? rescuedIds(owner) : []).map((id): Found => {
      const lane = laneOfRescued(id);
      return { kind: "edit", lane, id, page: id.slice(owner.length, id.lastIndexOf(lane)) };
    });
    const keys: RowKey[][] = [];
    for (const kind of isAboutHeld ? KINDS.slice(0, -1) : KINDS) keys.push(await table.keys([owner, kind]));
    const { streamId } = remuda.session;
    return [...unloaded, ...(await describeRows(table, keys.flat()))].map((it) => ({ ...it, streamId }));
  },

  async settle(remuda, verdicts) {
    if (verdicts.pages.length === 0) return;
    const store = RowStore.confirmed(remuda);
    // A later page that starts offline shows only rows, so this needs no verdict.
    for (const page of verdicts.pages)
      for (const { name, bytes, remove } of await unloadedEdits(store, page)) {
        await store.write(laneOfRescued(name), [{ id: rowId(), kind: "disputed", page, bytes }]);
        await remove();
      }
    const work = await edits.list(remuda, true);
    const released = withVerdict(work, verdicts, "release");
    for (const lane of new Set(released.map(({ lane }) => lane))) {
      const rows = (await store.read(lane, "disputed")).filter((row) => released.some(({ id }) => id === row.id));
      await releaseRows(store, lane, rows);
      shareEdits(remuda, lane, rows);
    }
    await edits.discard(remuda, withVerdict(work, verdicts, "discard"));
  },

  async discard(remuda, work) {
    const deletions = work.flatMap(({ key }): Change[] => (key ? [[key, undefined]] : []));
    if (deletions.length > 0) await RowStore.of(remuda).table.write(deletions);
    for (const { id, key } of work) if (!key) removeRescued(id);
  },
};
