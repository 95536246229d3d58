/** Changes of pages that closed before the endpoint had confirmed their user. They are sent only once their author is known. */

import type { Remuda } from "../cbqs/remuda.js";
import type { Changes } from "../cbqs/session.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { page as thisPage } from "../documents/database.js";
import { disputedError } from "../documents/error.js";
import { type Rescued, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import type { AccessCache } from "./cache.js";
import { unsentAppends, withdraw } from "./carry-appends.js";
import { shareEdits } from "./carry-documents.js";
import {
  FIRST_HELD_ENTRY,
  type HeldAppend,
  type HeldPage,
  HeldRows,
  heldRecord,
  pageLock,
  recordOf,
} from "./held-rows.js";
import { isSameSignIn, startCredentials } from "./sign-in.js";
import type { AccessAnswer, AccessOptions, FormerAnswer, PageStart } from "./types.js";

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
  await forgetCookies(cache);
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

/** Another user is signed in. If the last user's cookies return after this, they say nothing about the time between. */
export async function forgetCookies({ pages }: AccessCache): Promise<void> {
  for (const page of await pages.names()) {
    const held = await pages.get<HeldPage>(page);
    if (held) await pages.put(page, { ...held, credentials: { ...held.credentials, confirmed: [] } });
  }
}

/** Whether the user of a fresh answer is known to have made a page's changes. */
export async function isAuthor(held: HeldPage, answer: AccessAnswer): Promise<boolean> {
  return held.user === answer.user && (held.isKnown || isSameSignIn(held.credentials, answer));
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
 * Gives the user the changes that closed pages are known to have made as that user, and asks about the others.
 * The appends for the current stream stay until {@link sendLeft}. Returns the pages whose changes were not given.
 */
export async function settle(settling: Settling): Promise<string[]> {
  const { remuda, answer, cache, report } = settling;
  const { askUser, disputedLanes } = remuda.session;
  const all = await findLeft(settling);
  const { unknown, documents, changes } = await findUnknown(settling, all);
  const isOwn = changes && (await askUser?.(changes));
  const isDecided = typeof isOwn === "boolean";
  const hasOpenPage = (await cache.pages.names()).some((name) => all.every(({ page }) => page !== name));
  await exclusively(settling, async () => {
    for (const left of all.filter((it) => isDecided || !unknown.includes(it))) {
      const { page } = left;
      const isSent = left.isKnown || (isOwn === true && unknown.includes(left));
      if (page && isSent && left.answer.streamId === answer.streamId) {
        const held = await cache.pages.get<HeldPage>(page);
        if (held) await cache.pages.put(page, { ...held, user: answer.user, isKnown: true });
        await withClient(settling, left, async (_, rows) => {
          for (const [lane, edits] of await rows.edits()) shareEdits(remuda, lane, edits);
          await rows.settleEdits(true);
        });
        continue;
      }
      await withClient(settling, left, (client, rows) => release(client, rows, left, isSent));
      // An open page may still show the deleted edits. The row tells it that they are not the user's.
      if (page && (isSent || !hasOpenPage)) await cache.pages.delete(page);
    }
    if (isDecided || unknown.every(({ page }) => page)) await cache.delete("disputed");
  });
  if (changes && !isDecided) {
    for (const lane of documents) disputedLanes.add(lane);
    report(disputedError());
  }
  return isOwn === true ? [] : unknown.flatMap(({ page }) => page ?? []);
}

/** Queues the appends that {@link settle} has given to the user. Those of earlier streams must be in the outbox first. */
export function sendLeft(settling: Settling): Promise<void> {
  const { remuda, answer, cache } = settling;
  return exclusively(settling, async () => {
    for (const [page, { isKnown, user, streamId }] of await closedPages(remuda, cache)) {
      if (!isKnown || user !== answer.user || streamId !== answer.streamId) continue;
      await release(remuda, new HeldRows(remuda, page), {}, true);
      await cache.pages.delete(page);
    }
  });
}

async function exclusively({ remuda, cache }: Settling, task: () => Promise<void>): Promise<void> {
  await remuda.session.store.profile.navigator.locks.request(`remuda/settle/${cache.id}`, task);
}

/** Oldest first. */
async function closedPages(remuda: Remuda, { pages }: AccessCache): Promise<[page: string, HeldPage][]> {
  const { locks } = remuda.session.store.profile.navigator;
  const all: [string, HeldPage][] = [];
  for (const page of await pages.names()) {
    const isClosed = await locks.request(pageLock(page), { mode: "shared", ifAvailable: true }, Boolean);
    const held = isClosed ? await pages.get<HeldPage>(page) : undefined;
    if (held) all.push([page, held]);
  }
  return all.sort(([, one], [, other]) => one.sinceMs - other.sinceMs);
}

/** Throws unless the user of `answer` has made the edits that a page took while its attempts to connect failed. */
export async function requireAuthor(start: PageStart, answer: AccessAnswer, options: AccessOptions): Promise<void> {
  if (await isSameSignIn(await startCredentials(start), answer)) return;
  requireClaim(await options.onDisputed?.({ sinceMs: start.atMs, appends: 0, documents: thisPage.earlyEditors.size }));
}

/** Throws unless the user has answered that an open page's changes are theirs. */
export function requireClaim(isOwn: unknown): void {
  if (isOwn === false) throw RemudaError.client("client/user-changed", "the user has disowned this page's changes");
  if (isOwn !== true) throw disputedError();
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
  for (const [page, held] of await closedPages(remuda, cache)) {
    const own = answers.find(({ streamId }) => streamId === held.streamId);
    if (own) all.push({ sinceMs: held.sinceMs, answer: own, page, isKnown: await isAuthor(held, answer) });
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

async function release(client: Remuda, rows: HeldRows, { appends = [] }: Partial<Left>, isOwn: boolean): Promise<void> {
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
