/** Release 0.4.0 stored the changes of an unconfirmed page among the last user's own. */

import type { Remuda } from "../cbqs/remuda.js";
import { bytesToHex } from "../common/hex.js";
import { type Rescued, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import type { AccessCache } from "./cache.js";
import { unsentAppends, withdraw } from "./carry-appends.js";
import type { Dispute } from "./disputes.js";
import type { AccessAnswer } from "./types.js";

type OpenOffline = (answer: AccessAnswer) => Promise<Remuda>;

/** Takes those changes out, because another user has signed in. An interrupted run is repeated at the next start. */
export async function setAside(cached: AccessAnswer, cache: AccessCache, openOffline: OpenOffline): Promise<void> {
  const { unconfirmed, ...confirmed } = cached;
  if (!unconfirmed) return;
  const [unconfirmedAtMs, lastEntry] = unconfirmed;
  const source = await openOffline(confirmed);
  try {
    const entries = (await unsentAppends(source)).filter((it) => it.payload && it.entry > lastEntry);
    const store = RowStore.confirmed(source);
    const edits = await editsSince(store, unconfirmedAtMs);
    if (entries.length + edits.length > 0) {
      const appends = entries.map(({ lane, payload, messageId, expiresAtMs }) => ({
        ...{ lane, messageId },
        payload: bytesToHex(payload as Uint8Array),
        expiresAtMs: String(expiresAtMs),
      }));
      const [lanes, before] = [edits.map(({ lane }) => lane), (await cache.get("disputed")) as Dispute | null];
      const dispute: Dispute = { ...confirmed, unconfirmedAtMs, appends, lanes, before };
      await cache.put("disputed", dispute);
    }
    for (const { lane, rows, unloaded } of edits) {
      const copies = unloaded.map(({ bytes }): Row => ({ id: rowId(), kind: "edit", bytes }));
      await store.write(lane, ofKind([...rows, ...copies], "disputed"), rows);
      for (const { remove } of unloaded) remove();
    }
    await withdraw(source, new Set(entries.map(({ entry }) => entry)));
    await cache.put("current", confirmed);
  } finally {
    await source.close();
  }
}

/** A row's id starts with its time. `unloaded` are the edits that a closing page could not store in a row. */
async function editsSince(
  store: RowStore,
  sinceMs: number,
): Promise<{ lane: string; rows: Row[]; unloaded: Rescued[] }[]> {
  const keys = await store.table.keys([store.owner]);
  const lanes = new Set(keys.map(([, kind, lane = "", named = ""]) => (kind === "name" ? named : lane)));
  const isRecent = ({ id }: Row): boolean => Number(id.slice(0, String(sinceMs).length)) >= sinceMs;
  const edits = await Promise.all(
    [...lanes].map(async (lane) => ({
      lane,
      rows: (await store.read(lane, "edit")).filter(isRecent),
      unloaded: rescued(store.owner + lane),
    })),
  );
  return edits.filter(({ rows, unloaded }) => rows.length + unloaded.length > 0);
}

function ofKind(rows: Row[], kind: Row["kind"]): Row[] {
  return rows.map((row) => ({ ...row, kind }));
}
