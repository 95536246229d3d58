/** Changes of pages that closed before the endpoint had confirmed their user. They are sent once it names that user. */

import type { Remuda } from "../cbqs/remuda.js";
import type { Changes } from "../cbqs/session.js";
import { RemudaError } from "../common/error.js";
import { page as thisPage } from "../documents/database.js";
import { disputedError } from "../documents/error.js";
import type { Row } from "../documents/row-store.js";
import type { AccessCache } from "./cache.js";
import {
  FIRST_HELD_ENTRY,
  type HeldAppend,
  type HeldPage,
  HeldRows,
  heldAppends,
  heldPages,
  heldRecord,
  isSetAside,
  pageLock,
  recordOf,
  shareEdits,
} from "./held-rows.js";
import { isSameSignIn, needsSameSignIn, startCredentials } from "./sign-in.js";
import type { AccessAnswer, AccessOptions, FormerAnswer, PageStart } from "./types.js";

/** The format of release 0.4.0: the answer under which the changes were made, and the appends. The edits stay among their documents' rows. */
export interface Dispute extends AccessAnswer {
  unconfirmedAtMs: number;
  appends: HeldAppend[];
  lanes: string[];
  /** A dispute that the user has not settled yet. */
  before: Dispute | null;
}

/** The endpoint has named another user than the cached one. */
export async function contest(cache: AccessCache): Promise<void> {
  for (const [page, held] of await heldPages(cache)) await cache.pages.put(page, { ...held, isContested: true });
}

/** Whether the user of a fresh answer counts as the author of a page's changes. */
export async function isAuthor(held: HeldPage, { answer, options }: Settling): Promise<boolean> {
  const { user, isKnown, isContested, credentials } = held;
  if (user !== answer.user) return false;
  if (isKnown || !(isSetAside(held) || needsSameSignIn(credentials, answer, options))) return true;
  // If the last user's cookies return after another user's visit, they say nothing about the time between.
  return isSameSignIn(isContested ? { ...credentials, confirmed: [] } : credentials, answer);
}

export interface Settling {
  remuda: Remuda;
  answer: AccessAnswer;
  cache: AccessCache;
  options: Pick<AccessOptions, "onDisputed">;
  openOffline(answer: AccessAnswer): Promise<Remuda>;
  report(thrown: unknown): void;
}

/** The changes of one page. */
export interface Left extends Pick<HeldPage, "sinceMs" | "isKnown"> {
  /** The answer for their stream. */
  answer: AccessAnswer;
  /** Undefined for those of release 0.4.0. */
  page?: string;
  appends?: HeldAppend[];
  /** The page is still open on an earlier stream. Only its appends move, so that those of other tabs do not overtake them. */
  isOpen?: boolean;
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
  const hasOpenPage = (await cache.pages.names()).some((name) => all.every((it) => it.page !== name || it.isOpen));
  const sent = all.filter((left) => left.isKnown || (isOwn === true && unknown.includes(left)));
  await exclusively(settling, async () => {
    for (const left of all.filter((it) => isDecided || !unknown.includes(it))) {
      const { page, isOpen } = left;
      const isSent = sent.includes(left);
      if (page && isSent && left.answer.streamId === answer.streamId) {
        const held = await cache.pages.get<HeldPage>(page);
        if (held) await cache.pages.put(page, { ...held, user: answer.user, isKnown: true });
        await withClient(settling, left, async (_, rows) => {
          for (const [lane, edits] of await rows.edits()) shareEdits(remuda, lane, edits);
          await rows.settleEdits(true);
        });
        continue;
      }
      const ofStream = sent.flatMap((it) => (it.answer === left.answer && it.page) || []);
      await withClient(settling, left, async (client, rows) => {
        if (!isOpen) await rows.settleEdits(isSent);
        await (isSent ? queueAppends(client, await heldAppends(client, ofStream), left.appends) : rows.deleteAppends());
      });
      // An open page may still show the deleted edits. The row tells it that they are not the user's.
      if (page && !isOpen && (isSent || !hasOpenPage)) await cache.pages.delete(page);
    }
    if (isDecided || unknown.every(({ page }) => page)) await cache.delete("disputed");
  });
  if (changes && !isDecided) {
    for (const lane of documents) disputedLanes.add(lane);
    report(disputedError());
  }
  return isOwn === true ? [] : unknown.flatMap(({ page }) => page ?? []);
}

/**
 * Queues the appends that {@link settle} has given to the user. Those of earlier streams must be in the outbox first.
 * `order` has the ids of all held appends, oldest first. Returns true if some still wait behind an open page's append.
 */
export function sendLeft(settling: Settling, order: Iterable<string> = []): Promise<boolean> {
  const { remuda, answer, cache } = settling;
  return exclusively(settling, async () => {
    const pages = (await closedPages(remuda, cache)).flatMap(([page, { isKnown, user, streamId }]) =>
      isKnown && user === answer.user && streamId === answer.streamId ? page : [],
    );
    for (const page of pages) await new HeldRows(remuda, page).settleEdits(true);
    const held = await heldAppends(remuda, pages);
    const ids = held.map(([, row]) => heldRecord(row).messageId);
    const [left, later] = [new Set(ids), new Set(order)];
    for (const id of later) {
      if (!left.has(id)) break;
      later.delete(id);
    }
    const end = ids.findIndex((id) => later.has(id));
    await queueAppends(remuda, end < 0 ? held : held.slice(0, end));
    if (end < 0) for (const page of pages) await cache.pages.delete(page);
    return end >= 0;
  });
}

/** Both steps, for a client that has no appends of an earlier stream. Most starts find nothing, and take no lock. */
export async function sendAllLeft(settling: Settling): Promise<void> {
  const { cache, remuda, report } = settling;
  const [dispute, pages] = await Promise.all([cache.get("disputed"), cache.pages.names()]);
  if (!dispute && pages.length === 0) return;
  await settle(settling).catch(report);
  if (!remuda.ended) await sendLeft(settling);
}

/**
 * A tab can stay open through an outage in which another tab starts, takes changes and closes.
 * It sends those changes once it is connected again, and `renew` has shown that the user is still the same.
 */
export function watchClosedPages(settling: Settling, renew: () => Promise<AccessAnswer>): void {
  const { remuda, cache, report } = settling;
  const check = async (): Promise<void> => {
    const [closed, all] = [await closedPages(remuda, cache), await cache.pages.names()];
    // An open page that holds changes sends those of closed pages itself, in their order.
    if (closed.length < all.length || closed.every(([, held]) => isSetAside(held))) return;
    await sendAllLeft({ ...settling, answer: await renew() });
  };
  const run = (): void => void check().catch(report);
  let wasCut = false;
  remuda.addEventListener("grant", run);
  remuda.addEventListener("status", ({ detail: { connection } }) => {
    if (connection === "open" && wasCut) run();
    wasCut = connection === "waiting" || (wasCut && connection !== "open");
  });
}

async function exclusively<T>({ remuda, cache }: Settling, task: () => Promise<T>): Promise<T> {
  return remuda.session.store.profile.navigator.locks.request(`remuda/settle/${cache.id}`, task);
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
  if (!needsSameSignIn(start, answer, options) || (await isSameSignIn(await startCredentials(start), answer))) return;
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
      // A queued file counts as an append.
      const files = await rows.files();
      for (const { id } of files) appends.set(id, "");
      if (edits.size + records.length + files.length > 0) unknown.push(left);
    });
  // A document copies its offline edits to the outbox. They count as the document's.
  const count = [...appends.values()].filter((lane) => !documents.has(lane)).length;
  const sinceMs = Math.min(...unknown.map((left) => left.sinceMs));
  const changes = unknown.length > 0 ? { sinceMs, appends: count, documents: documents.size } : undefined;
  return { unknown, documents, changes };
}

/** Oldest first. */
async function findLeft(settling: Settling): Promise<Left[]> {
  const { remuda, answer, cache } = settling;
  const all: Left[] = [];
  for (let it = (await cache.get("disputed")) as Dispute | null; it; it = it.before)
    all.push({ answer: it, appends: it.appends, sinceMs: it.unconfirmedAtMs, isKnown: false });
  const answers = [answer];
  for (let it: FormerAnswer | null | undefined = await cache.get("previous"); it; it = it.before) answers.push(it);
  const closed = new Map(await closedPages(remuda, cache));
  for (const [page, held] of await heldPages(cache)) {
    const own = answers.find(({ streamId }) => streamId === held.streamId);
    const [isOpen, isKnown] = [!closed.has(page), await isAuthor(held, settling)];
    const isBehind = own !== answer && held.isKnown && isKnown;
    if (own && (!isOpen || isBehind)) all.push({ sinceMs: held.sinceMs, answer: own, page, isKnown, isOpen });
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

/** Moves held appends to the outbox. `earlier` has those of release 0.4.0. */
async function queueAppends(client: Remuda, held: [HeldRows, Row][], earlier: HeldAppend[] = []): Promise<void> {
  if (held.length + earlier.length === 0) return;
  // An interrupted run may have queued some already. A withdrawn entry has failed.
  const queued = new Set<string>();
  for await (const { entry, messageId, state } of client.outbox())
    if (state !== "failed" && entry < FIRST_HELD_ENTRY) queued.add(messageId);
  for (const record of [...earlier.map(recordOf), ...held.map(([, row]) => heldRecord(row))])
    if (!queued.has(record.messageId)) await client.append(record);
  // An open page may have added more meanwhile.
  for (const rows of new Set(held.map(([rows]) => rows)))
    await rows.writeAppends(
      [],
      held.flatMap(([owner, row]) => (owner === rows ? row : [])),
    );
}
