/**
 * Changes whose author is unknown. A page made them on one user's stored copy before the endpoint had confirmed that user,
 * and the endpoint's next answer named another. They are set aside: neither sent nor deleted. This is loaded only then.
 */
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { type Rescued, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import type { AccessCache } from "./cache.js";
import { unsentAppends } from "./carry-appends.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

/** The answer under which the changes were made, and the appends. The edits stay among their documents' rows. */
interface Dispute extends AccessAnswer {
  unconfirmedAtMs: number;
  appends: { lane: string; payload: string; messageId: string; expiresAtMs: string }[];
  lanes: string[];
  /** A dispute that the user has not settled yet. */
  before: Dispute | null;
}

const WITHDRAWAL_MS = 30_000;

type OpenOffline = (answer: AccessAnswer) => Promise<Remuda>;

/** Takes the changes since `unconfirmed` from the user of `cached`. An interrupted run is repeated at the next start. */
export async function setAside(cached: AccessAnswer, cache: AccessCache, openOffline: OpenOffline): Promise<void> {
  const { unconfirmed: [unconfirmedAtMs, lastEntry] = [0, 0], ...confirmed } = cached;
  const source = await openOffline(confirmed);
  try {
    const entries = (await unsentAppends(source)).filter((it) => it.payload && it.entry > lastEntry);
    const store = RowStore.of(source);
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

/** Lets the application decide for the confirmed user. Without `onDisputed` it throws `client/changes-disputed`. */
export async function settle(
  remuda: Remuda,
  cache: AccessCache,
  openOffline: OpenOffline,
  { onDisputed }: AccessOptions,
): Promise<void> {
  const disputes: Dispute[] = [];
  for (let it = (await cache.get("disputed")) as Dispute | null; it; it = it.before) disputes.unshift(it);
  if (disputes.length === 0) return;
  if (!onDisputed) {
    const [code, meaning] = [
      "client/changes-disputed",
      "Changes were made on this user's stored copy while another may have been signed in. They are not sent. Pass `onDisputed` to restore or delete them.",
    ];
    throw new RemudaError({ code, remedy: "surface", meaning });
  }
  const documents = new Set(disputes.flatMap(({ lanes }) => lanes));
  // A document copies its offline edits to the outbox. They count as the document's.
  const appends = disputes.flatMap((it) => it.appends).filter(({ lane }) => !documents.has(lane));
  const isOwn = await onDisputed({
    sinceMs: disputes[0]?.unconfirmedAtMs ?? 0,
    appends: new Set(appends.map(({ messageId }) => messageId)).size,
    documents: documents.size,
  });
  if (typeof isOwn !== "boolean") return;
  for (const dispute of disputes) {
    const target = dispute.streamId === remuda.setup.options.streamId ? remuda : await openOffline(dispute);
    await release(target, dispute, isOwn).finally(() => target === remuda || target.close());
  }
  await cache.delete("disputed");
}

/** The worker ignores a withdrawal until it has read the entry, and the outbox changes once the withdrawal is stored. */
async function withdraw(source: Remuda, entries: Set<bigint>): Promise<void> {
  const signal = AbortSignal.timeout(WITHDRAWAL_MS);
  for (; ; await source.wait(20, { signal })) {
    const queued = (await unsentAppends(source)).filter(({ entry, state }) => state === "queued" && entries.has(entry));
    if (queued.length === 0) return;
    for (const { entry } of queued) await source.dismiss(entry, { signal });
  }
}

async function release(remuda: Remuda, { appends, lanes }: Dispute, isOwn: boolean): Promise<void> {
  const store = RowStore.of(remuda);
  for (const lane of lanes) {
    const rows = await store.read(lane, "disputed");
    await store.write(lane, isOwn ? ofKind(rows, "edit") : [], rows);
  }
  if (!isOwn) return;
  // An interrupted run may have queued some already. A withdrawn entry has failed.
  const queued = new Set<string>();
  for await (const { messageId, state } of remuda.outbox()) if (state !== "failed") queued.add(messageId);
  for (const { payload, expiresAtMs, ...record } of appends)
    if (!queued.has(record.messageId))
      await remuda.append({ ...record, payload: hexToBytes(payload), expiresAtMs: BigInt(expiresAtMs) });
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
