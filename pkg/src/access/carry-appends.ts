/** Moves the unsent appends of an earlier stream into the outbox of its successor, and the ids of those that were sent. */

import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry, Status } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { placeKey } from "../common/place.js";
import { FIRST_HELD_ENTRY } from "./held-rows.js";
import type { Moves } from "./place-map.js";
import { placeOf } from "./stored-items.js";
import type { Sent, SentMethods } from "./types.js";

export const DEFAULT_LANE = "0".repeat(64);
/** How far back a lane is searched for an append whose outcome is unknown, and the pause after a failed search. */
const SEARCH = { pages: 40, records: 250, pauseMs: 3_000 };
const WITHDRAWAL = { attempts: 500, pauseMs: 20 };
/** Failures that the old stream has caused, not the append. */
const OF_STREAM = ["provider/stream-*", "provider/authorization-*", "provider/encryption-*"];
const BAD_ANSWERS = ["client/range-read", "decode/*", "verify/*", "protocol/*", "evidence/*"];

/** The name, or else the new id, of a lane of the earlier stream. */
export type LaneOf = (lane: string) => string | undefined;

/** `successorOf` gives the new id of a lane without a name, if that is known. */
export async function appendedLanes(old: Remuda, successorOf: LaneOf): Promise<LaneOf> {
  const names = new Map([[DEFAULT_LANE, DEFAULT_LANE]]);
  for (const name of await old.session.table("lane").names()) names.set(await old.lane(name), name);
  return (lane) => names.get(lane) ?? successorOf(lane);
}

export interface Carrying {
  laneOf: LaneOf;
  /** Whether this device has used a stream between the two. An interrupted run may have sent queued appends there. */
  hasStreamBetween: boolean;
  /** The sent appends that an earlier start has moved. Their copies may have expired since, so a search would repeat them. */
  moved: string[];
  storeMoved(moved: string[]): Promise<void>;
  /** Opens a client of the successor in memory, so that a search leaves the application's subscriptions alone. */
  openReader(): Promise<Remuda>;
}

/** Keeps their order, dates and message ids. Returns how many appends stay behind. It waits until the provider answers. */
export async function carryAppends(
  old: Remuda,
  remuda: Remuda,
  { laneOf, hasStreamBetween, moved, storeMoved, openReader }: Carrying,
): Promise<number> {
  // An interrupted run may have queued some already.
  const queued = new Set<string>();
  for await (const { entry, messageId } of remuda.outbox()) if (entry < FIRST_HELD_ENTRY) queued.add(messageId);
  const entries = (await unsentAppends(old)).filter(({ lane, messageId }) => !moved.includes(lane + messageId));
  const doubtful = entries.filter(
    ({ state, messageId }) => (state !== "queued" || hasStreamBetween) && !queued.has(messageId),
  );
  const copied = new Set<string>();
  for (const oldLane of new Set(doubtful.map(({ lane }) => lane))) {
    const [lane, ids] = [laneOf(oldLane), doubtful.flatMap((it) => (it.lane === oldLane ? it.messageId : []))];
    const found = lane ? await lookUp(remuda, openReader, lane, ids) : [];
    if (found.length > 0) await sentMethods(remuda)?.rememberSent(found);
    for (const { message } of found) copied.add(oldLane + message.slice(64));
  }
  const carried = new Set<bigint>();
  for (const { entry, lane: oldLane, payload, messageId, expiresAtMs, createdAtMs } of entries) {
    const lane = laneOf(oldLane);
    if (!lane || !payload) continue;
    const ageMs = Math.max(0, Date.now() + remuda.status.clockOffsetMs - Number(createdAtMs));
    if (!queued.has(messageId) && !copied.has(oldLane + messageId))
      await remuda.append({ lane, payload, messageId, expiresAtMs, ageMs, isConfirmed: true });
    await old.dismiss(entry);
    carried.add(entry);
  }
  const sent = entries.filter(({ entry, state }) => state !== "queued" && carried.has(entry));
  if (carried.size > 0) await storeMoved([...moved, ...sent.map(({ lane, messageId }) => lane + messageId)]);
  await withdraw(old, carried);
  return entries.length - carried.size;
}

/** Repeats a search until it has a result. Throws if `remuda` ends first, or after a failure that cannot pass. */
async function lookUp(
  remuda: Remuda,
  openReader: Carrying["openReader"],
  lane: string,
  ids: string[],
): Promise<Sent[]> {
  for (; ; await remuda.wait(SEARCH.pauseMs)) {
    // An unconfirmed client opens no session, so its grant is not used before then.
    await untilStatus(remuda, ({ connection }) => connection === "open");
    const reader = await openReader();
    let isDone = false;
    try {
      const ended = untilStatus(remuda, () => isDone).then((): Sent[] => []);
      return await Promise.race([findCopies(reader, lane, new Set(ids)), ended]);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (remuda.ended) throw thrown;
      // Giving up after a refusal or a false answer would repeat these appends, or let later ones overtake them.
      if (hasCode(error, BAD_ANSWERS)) remuda.report(error);
      // The lane does not exist, or this client cannot read it. A repeat is then better than a loss.
      else if (hasCode(error, ["provider/lane-*", "provider/verb-*", "client/no-range-reads"])) return [];
      else if (error.remedy !== "retry") throw thrown;
    } finally {
      isDone = true;
      await reader.close();
    }
  }
}

/** Throws once the client has closed or halted. */
async function untilStatus(remuda: Remuda, holds: (status: Status) => boolean): Promise<void> {
  while (!holds(remuda.status)) {
    if (remuda.ended) throw remuda.ended;
    await new Promise((resolve) => remuda.addEventListener("status", resolve, { once: true }));
  }
}

/** The old provider may have stored an append whose answer was lost. Its copy is then a verified record of the lane. */
async function findCopies(reader: Remuda, lane: string, ids: Set<string>): Promise<Sent[]> {
  const subscription = reader.subscribe({ lanes: [lane], from: { last: 1 }, onGap: "accept" });
  const found: Sent[] = [];
  await subscription.caughtUp();
  let before = ((await subscription.boundary())?.lastItem ?? 0n) + 1n;
  for (let pages = 0; pages < SEARCH.pages && ids.size > 0; pages++) {
    const page = await subscription.loadEarlier(SEARCH.records, { before });
    for (const item of page) {
      if (!("record" in item) || !ids.delete(item.messageId)) continue;
      const [brokerEpoch, evidence] =
        item.kind === "record" ? [item.brokerEpoch, item.checkpoint] : [null, item.receipt];
      const record = { brokerEpoch, sequence: item.sequence, durable: true as const, evidence };
      found.push({ entry: 0n, message: item.lane + item.messageId, record, place: placeOf(item) });
    }
    if (!page[0]) break;
    before = page[0].item;
  }
  return found;
}

/** Passes on the message ids that a folder knows, except those of records that a restore has lost. */
export async function carrySent(old: Remuda, remuda: Remuda, laneOf: LaneOf, moves: Moves): Promise<void> {
  const [source, target] = [sentMethods(old), sentMethods(remuda)];
  if (!source || !target || !moves.isKnown) return;
  const lanes = new Map<string, string | undefined>();
  for (
    let page = await source.listSent(null);
    page.length > 0;
    page = await source.listSent(page.at(-1)?.entry ?? null)
  ) {
    const kept: Sent[] = [];
    for (const sent of page) {
      const { message, record } = sent;
      const oldLane = message.slice(0, 64);
      if (!lanes.has(oldLane)) {
        const lane = laneOf(oldLane);
        lanes.set(oldLane, lane && (await remuda.lane(lane)));
      }
      const place = sent.place ?? placeKey(record.brokerEpoch, record.sequence);
      // An inherited record's evidence is of a still earlier stream.
      const isLost = moves.isLost(place, sent.place === undefined ? record.evidence : null);
      if (lanes.get(oldLane) && !isLost)
        kept.push({ ...sent, message: lanes.get(oldLane) + message.slice(64), place: moves.at(place) ?? "" });
    }
    await target.rememberSent(kept);
  }
}

/** Null in a browser, which remembers no message ids. */
function sentMethods({ session, port }: Pick<Remuda, "session"> & { port: Port<never> }): SentMethods | null {
  if (session.store.profile === globalThis) return null;
  return {
    listSent: (before) => port.call("listSent" as never, [before] as never),
    rememberSent: (sent) => port.call("rememberSent" as never, [sent] as never),
  };
}

/** An append that failed for a reason of its own was reported to its author, and is not sent again. */
export async function unsentAppends(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) {
    const isRefused = entry.failure && !hasCode(entry.failure, OF_STREAM);
    if (entry.state !== "durable" && !isRefused) entries.push(entry);
  }
  return entries;
}

/** The worker ignores a withdrawal until it has read the entry, and the outbox changes once the withdrawal is stored. */
export async function withdraw(source: Remuda, entries: Set<bigint>): Promise<void> {
  for (let attempt = 0; attempt < WITHDRAWAL.attempts; attempt++) {
    const queued = (await unsentAppends(source)).filter(({ entry, state }) => state === "queued" && entries.has(entry));
    if (queued.length === 0) return;
    await Promise.all(queued.map(({ entry }) => source.dismiss(entry)));
    await source.wait(WITHDRAWAL.pauseMs);
  }
  throw RemudaError.client("client/owner-unreachable", "the appends of an earlier outbox were not withdrawn");
}
