/** Release 0.4.0 stored the changes of an unconfirmed page among the last user's own. */

import type { Port } from "../../cbqs/port.js";
import type { Remuda } from "../../cbqs/remuda.js";
import { type Rescued, rescued } from "../../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../../documents/row-store.js";
import { type AccessCache, oldestFirst } from "../cache.js";
import { RELEASE_4 } from "../held-pages.js";
import type { Settling } from "../settler.js";
import type { AccessAnswer, FormerAnswer } from "../types.js";
import { importAppends, type OldAppend } from "./import-appends.js";

/** The changes that an earlier release has set aside, with their answer. The edits stay among their documents' rows. */
interface Dispute extends FormerAnswer {
  unconfirmedAtMs: number;
  appends: OldAppend[];
}

type OpenOffline = (answer: AccessAnswer) => Promise<Remuda>;

/** Takes those changes out, because another user has signed in. An interrupted run is repeated at the next start. */
export async function setAside(cached: AccessAnswer, cache: AccessCache, openOffline: OpenOffline): Promise<void> {
  const { unconfirmed, ...confirmed } = cached;
  if (!unconfirmed) return;
  const [unconfirmedAtMs, lastEntry] = unconfirmed;
  const source = await openOffline(confirmed);
  try {
    const page = await addPage(cache, confirmed, unconfirmedAtMs);
    const port: Port<"setAsideAfter"> = source.port;
    await port.call("setAsideAfter", [BigInt(lastEntry), page]);
    const store = RowStore.confirmed(source);
    const edits = await editsSince(store, unconfirmedAtMs);
    for (const { lane, rows, unloaded } of edits) {
      const copies = unloaded.map(({ bytes }): Row => ({ id: rowId(), kind: "edit", bytes }));
      await store.write(lane, ofKind([...rows, ...copies], "disputed"), rows);
      for (const { remove } of unloaded) remove();
    }
    await cache.put("current", confirmed);
  } finally {
    await source.close();
  }
}

export async function importDisputes({ remuda, cache, openOffline }: Settling): Promise<void> {
  if (!(await cache.get("disputed"))) return;
  await remuda.session.store.profile.navigator.locks.request(`remuda/settle/${cache.id}`, async () => {
    for (const dispute of oldestFirst(await cache.get("disputed")) as Dispute[]) {
      const heldBy = await addPage(cache, dispute, dispute.unconfirmedAtMs);
      const appends = dispute.appends.map((append) => ({ ...append, heldBy }));
      const client = dispute.streamId === remuda.session.streamId ? remuda : await openOffline(dispute);
      await importAppends(client, appends).finally(() => client === remuda || client.close());
    }
    await cache.delete("disputed");
  });
}

/** That release stored no sign-in, so only the user's claim releases the changes. Returns the name of their page. */
async function addPage(cache: AccessCache, { streamId, user }: AccessAnswer, sinceMs: number): Promise<string> {
  const page = RELEASE_4 + streamId.slice(0, 32);
  await cache.pages.put(page, {
    streamId,
    user,
    sinceMs,
    isKnown: false,
    mayBeForeign: true,
    isContested: true,
  });
  return page;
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
      unloaded: await rescued(store.owner + lane),
    })),
  );
  return edits.filter(({ rows, unloaded }) => rows.length + unloaded.length > 0);
}

function ofKind(rows: Row[], kind: Row["kind"]): Row[] {
  return rows.map((row) => ({ ...row, kind }));
}
