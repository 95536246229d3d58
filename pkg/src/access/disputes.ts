/** Changes of pages that closed before the endpoint had confirmed their user. They are sent only once their author is known. */

import type { Remuda } from "../cbqs/remuda.js";
import type { Changes } from "../cbqs/session.js";
import { bytesToHex } from "../common/hex.js";
import { disputedError } from "../documents/error.js";
import { type Rescued, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import type { AccessCache } from "./cache.js";
import { unsentAppends, withdraw } from "./carry-appends.js";
import {
  FIRST_HELD_ENTRY,
  type HeldAppend,
  type HeldPage,
  HeldRows,
  heldRecord,
  pageLock,
  recordOf,
} from "./held-rows.js";
import { noteSign } from "./sign-ins.js";
import type { AccessAnswer, FormerAnswer } from "./types.js";

/** The format of release 0.4.0: the answer under which the changes were made, and the appends. The edits stay among their documents' rows. */
interface Dispute extends AccessAnswer {
  unconfirmedAtMs: number;
  appends: HeldAppend[];
  lanes: string[];
  /** A dispute that the user has not settled yet. */
  before: Dispute | null;
}

type OpenOffline = (answer: AccessAnswer) => Promise<Remuda>;

/**
 * Another user has signed in. Release 0.4.0 stored unconfirmed changes among the last user's own, so this takes them out.
 * An interrupted run is repeated at the next start.
 */
export async function setAside(cached: AccessAnswer, cache: AccessCache, openOffline: OpenOffline): Promise<void> {
  const { unconfirmed, ...confirmed } = cached;
  if ((await cache.pages.names()).length > 0) await noteSign(cache, "sign-in");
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

export interface Settling {
  remuda: Remuda;
  answer: AccessAnswer;
  cache: AccessCache;
  openOffline: OpenOffline;
  report(thrown: unknown): void;
}

/** The changes of one page. */
export interface Left extends Pick<HeldPage, "sinceMs" | "isKnown"> {
  /** The answer for their stream. */
  answer: AccessAnswer;
  /** Undefined for those of release 0.4.0. */
  page?: string;
  appends?: HeldAppend[];
}

/**
 * Sends the changes that closed pages are known to have made as the confirmed user, and asks the user about the others.
 * Returns the pages whose changes were not sent.
 */
export async function settle(settling: Settling): Promise<string[]> {
  const { remuda, cache, report } = settling;
  const { askUser, disputedLanes, store } = remuda.session;
  const all = await findLeft(settling);
  const { unknown, documents, changes } = await findUnknown(settling, all);
  const isOwn = changes && (await askUser?.(changes));
  const isDecided = typeof isOwn === "boolean";
  await store.profile.navigator.locks.request(`remuda/settle/${remuda.identity}`, async () => {
    for (const left of all.filter((it) => isDecided || !unknown.includes(it))) {
      await withClient(settling, left, (client, rows) => release(client, rows, left, left.isKnown || isOwn === true));
      if (left.page) await cache.pages.delete(left.page);
    }
    if (isDecided || unknown.every(({ page }) => page)) await cache.delete("disputed");
  });
  if (changes && !isDecided) {
    for (const lane of documents) disputedLanes.add(lane);
    report(disputedError());
  }
  return isOwn === true ? [] : unknown.flatMap(({ page }) => page ?? []);
}

interface Unknown {
  /** The pages that have changes whose author is not known. */
  unknown: Left[];
  documents: Set<string>;
  /** The question for the user, if there is one. */
  changes: Changes | undefined;
}

export async function findUnknown(settling: Settling, all: Left[]): Promise<Unknown> {
  const unknown: Left[] = [];
  const [documents, appends] = [new Set<string>(), new Map<string, string>()];
  for (const left of all.filter(({ isKnown }) => !isKnown))
    await withClient(settling, left, async (client, rows) => {
      const [edits, records] = [
        await rows.edits(),
        [...(left.appends ?? []), ...(await rows.appends()).map(heldRecord)],
      ];
      for (const lane of edits.keys()) documents.add(lane);
      for (const { lane, messageId } of records) appends.set(messageId, await client.lane(lane));
      if (edits.size + records.length > 0) unknown.push(left);
    });
  // A document copies its offline edits to the outbox. They count as the document's.
  const count = [...appends.values()].filter((lane) => !documents.has(lane)).length;
  const sinceMs = Math.min(...unknown.map((left) => left.sinceMs));
  const changes = unknown.length > 0 ? { sinceMs, appends: count, documents: documents.size } : undefined;
  return { unknown, documents, changes };
}

/** Oldest first. */
async function findLeft({ remuda, answer, cache }: Settling): Promise<Left[]> {
  const all: Left[] = [];
  for (let it = (await cache.get("disputed")) as Dispute | null; it; it = it.before)
    all.push({ answer: it, appends: it.appends, sinceMs: it.unconfirmedAtMs, isKnown: false });
  const answers = [answer];
  for (let it: FormerAnswer | null | undefined = await cache.get("previous"); it; it = it.before) answers.push(it);
  const { locks } = remuda.session.store.profile.navigator;
  for (const page of await cache.pages.names()) {
    const isClosed = await locks.request(pageLock(page), { mode: "shared", ifAvailable: true }, Boolean);
    const held = isClosed ? await cache.pages.get<HeldPage>(page) : undefined;
    const own = answers.find(({ streamId }) => streamId === held?.streamId);
    if (held && own) all.push({ ...held, answer: own, page, isKnown: held.isKnown && held.user === answer.user });
  }
  return all.sort((one, other) => one.sinceMs - other.sinceMs);
}

async function withClient(
  { remuda, openOffline }: Settling,
  { answer, page }: Left,
  task: (client: Remuda, rows: HeldRows) => Promise<void>,
): Promise<void> {
  const client = answer.streamId === remuda.session.streamId ? remuda : await openOffline(answer);
  try {
    const rows = new HeldRows(client, page);
    await rows.recoverUnloaded();
    await task(client, rows);
  } finally {
    if (client !== remuda) await client.close();
  }
}

async function release(client: Remuda, rows: HeldRows, { appends = [] }: Left, isOwn: boolean): Promise<void> {
  await rows.settleEdits(isOwn);
  const held = await rows.appends();
  if (isOwn) {
    // An interrupted run may have queued some already. A withdrawn entry has failed.
    const queued = new Set<string>();
    for await (const { entry, messageId, state } of client.outbox())
      if (state !== "failed" && entry < FIRST_HELD_ENTRY) queued.add(messageId);
    for (const record of [...appends.map(recordOf), ...held.map(heldRecord)])
      if (!queued.has(record.messageId)) await client.append(record);
  }
  if (held.length > 0) await rows.writeAppends([], held);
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
