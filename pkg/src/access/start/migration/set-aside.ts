/** Release 0.4.0 stored the changes of an unconfirmed page among the last user's own. */

import type { Port } from "../../../cbqs/page/port.js";
import type { Remuda } from "../../../cbqs/page/remuda.js";
import { type Row, RowStore, rowId } from "../../../documents/row-store.js";
import { edits, pageOfRelease4, unloadedEdits } from "../../../unsent/edits.js";
import { type AccessCache, oldestFirst } from "../../cache.js";
import type { Settling } from "../../membership/settler.js";
import type { AccessAnswer, FormerAnswer } from "../../types.js";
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
    // A row's id starts with its time.
    const isRecent = ({ id }: Row): boolean => Number(id.slice(0, 13)) >= unconfirmedAtMs;
    for (const lane of new Set((await edits.list(source, true)).map(({ lane }) => lane))) {
      const rows = (await store.read(lane, "edit")).filter(isRecent);
      const unloaded = await unloadedEdits(store, lane);
      const copies = unloaded.map(({ bytes }) => ({ id: rowId(), bytes }));
      const held = [...rows, ...copies].map((row): Row => ({ ...row, kind: "disputed" }));
      await store.write(lane, held, rows);
      for (const { remove } of unloaded) await remove();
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
  const page = pageOfRelease4(streamId);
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
