/**
 * Asks the access endpoint to erase (`spec/ERASURE.md`).
 * A request for a message is stored first. It is deleted once this device has applied the erasure, or the endpoint has refused it.
 */

import { appendedLanes, successorLane } from "../access/succession/former-stream.js";
import type { AccessAnswer } from "../access/types.js";
import type { EraseAnswer, EraseRequest, Erasure, ListedOrder } from "../cbqs/erasure-types.js";
import { parseChange } from "../cbqs/messages/change.js";
import { type Parse, parseData } from "../cbqs/messages/message.js";
import { POSITION } from "../cbqs/messages/position.js";
import { rightsOf } from "../cbqs/page/access.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid, isName, toId } from "../common/arguments.js";
import { Backoff } from "../common/backoff.js";
import { companionOf, isCompanion } from "../common/companion.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { REPORTED_ATTEMPT } from "../common/scheduling.js";
import { disputedError } from "../documents/error.js";
import { deleteFile } from "../files/manage.js";
import { findReferences } from "../files/references.js";
import { erasureRequestsOf } from "../keys/user-store.js";
import { heldEntries } from "../unsent/appends.js";

export type { Erasure };

const RETRIES = { firstMs: 250, longestMs: 30_000 };
const MEANINGS = {
  "client/erase-denied":
    "No stored message was erased. A user needs `mayErase` and the lane from `authorize`, on a stream with authors. Only an admin erases another's message.",
  "client/erase-unserved":
    "The access endpoint has ignored an erasure. Pass the request's `erase` to `stream.access()`.",
  "client/no-message":
    "The lane has no such message, so nothing was erased. It may have expired. If a restore has lost it, ask the owner to erase its position.",
};

/** A stored request. */
interface Row extends Required<Pick<EraseRequest, "streamId" | "lane" | "message">> {
  version: 1;
  /** The hashes of the files that its withdrawn appends name. */
  attached: string[];
  /** When a page that did not know its user made it. */
  heldAtMs?: number | undefined;
}

/**
 * Erases a message with its edits and reactions. `position` is null for an unsent one. It waits while offline.
 * Throws `client/erase-denied`, `client/no-message`, `client/erase-unserved`, `client/changes-disputed`,
 * `client/invalid-argument`, the error that ended the client, or the reason of `signal`. The last two leave the request stored.
 */
export function eraseOwn(
  remuda: Remuda,
  lane: string,
  { id, position }: { id: string; position: string | null },
  { files = false, signal }: { files?: boolean | undefined } & Abortable = {},
): Promise<Erasure> {
  return abortable({ signal }, async () => {
    const { session } = remuda;
    if (typeof files !== "boolean") throw invalid("files", "true or false", files);
    if (position !== null && !POSITION.test(position)) throw invalid("message", "one of this lane", position);
    if (remuda.ended) throw remuda.ended;
    if (!session.askOwner || !rightsOf("", session.grant).mayErase) throw refusal("client/erase-denied");
    const laneId = await remuda.lane(lane);
    const row: Row = {
      version: 1,
      streamId: session.streamId,
      // Only its name leads to a named lane's copy.
      lane: isName(lane) ? lane : ((await (await appendedLanes(remuda, async (it) => it))(laneId)) as string),
      message: { id: toId(id, "id"), position, files },
      attached: [],
      heldAtMs: session.hold?.isActive ? Date.now() : undefined,
    };
    const name = `${row.streamId}:${crypto.randomUUID()}:${row.message.id}`;
    await erasureRequestsOf(session.store).put(name, row);
    return carryOut(remuda, name, row);
  });
}

/** Continues the stored requests of this tenant. Their failures are events. */
export async function resumeErasures(remuda: Remuda): Promise<void> {
  const { store, streamId, predecessors, askOwner } = remuda.session;
  const table = erasureRequestsOf(store);
  const resume = async (name: string): Promise<void> => {
    const row = await table.get<Row>(name);
    if (row && [streamId, ...predecessors].includes(row.streamId)) await carryOut(remuda, name, row);
  };
  const report = (thrown: unknown): unknown => remuda.ended || remuda.report(thrown);
  if (askOwner) await Promise.all((await table.names()).map((name) => resume(name).catch(report)));
}

/** By client and lane: the request that is on its way, and the one that later callers share. */
const sweeps = new WeakMap<Remuda, Map<string, { running: Promise<unknown>; next?: Promise<void> }>>();

/** Has the endpoint erase the lane's edits and reactions whose message is erased. It needs no right, and waits while offline. A client without an endpoint does nothing. */
export function eraseOrphans(remuda: Remuda, lane: string): Promise<void> {
  const lanes = sweeps.get(remuda) ?? new Map();
  sweeps.set(remuda, lanes);
  const { running, next } = lanes.get(lane) ?? {};
  if (next) return next;
  const sweep = async (): Promise<void> => {
    await running;
    delete turn.next;
    if (remuda.session.askOwner) await send(remuda, { lane: await remuda.lane(lane) });
  };
  const result = sweep();
  const turn: { running: Promise<unknown>; next?: Promise<void> } = {
    running: Promise.allSettled([result]),
    next: result,
  };
  lanes.set(lane, turn);
  return result;
}

/** For orders that the device has just learnt of. It may have sent a change of such a message before that, or will. */
export async function eraseLateChanges(remuda: Remuda, orders: ListedOrder[]): Promise<void> {
  const lanes = new Set(orders.flatMap(({ lane, places }) => (places.length > 0 && !isCompanion(lane) ? lane : [])));
  const written = new Set<string>();
  if (lanes.size > 0) for await (const { lane } of remuda.outbox()) written.add(lane);
  for (const lane of [...lanes].filter((it) => written.has(companionOf(it)))) {
    const changes = async (): Promise<OutboxEntry[]> =>
      (await entriesIn(remuda, lane)).filter((entry) => entry.lane === companionOf(lane));
    let own = await changes();
    for (const backoff = new Backoff(RETRIES, remuda); own.some(isOnItsWay); own = await changes())
      await backoff.wait();
    await eraseOrphans(remuda, lane);
  }
}

function isOnItsWay({ state }: OutboxEntry): boolean {
  return state !== "durable" && state !== "failed";
}

async function carryOut(remuda: Remuda, name: string, row: Row): Promise<Erasure> {
  const table = erasureRequestsOf(remuda.session.store);
  const backlog = { count: 1, blocked: 0 };
  remuda.unsent.watch("appends", () => backlog);
  remuda.unsent.changed();
  const setHidden = (isHidden: boolean): void => {
    remuda.session.erasing[isHidden ? "add" : "delete"](row.message.id);
    remuda.dispatchEvent(new Event("erasing"));
  };
  setHidden(true);
  try {
    const lane = await laneOf(remuda, row);
    const mayBeStored = await withdraw(remuda, lane, row, () => table.put(name, row));
    if (mayBeStored && row.heldAtMs) await requireOwn(remuda, row.heldAtMs);
    const { files = [], keptFiles = [] } = mayBeStored ? await send(remuda, { lane, message: row.message }) : {};
    const erasure = { files, keptFiles };
    await eraseAttached(remuda, row, erasure);
    await table.delete(name);
    // A list may get the order later, so an erased message stays hidden. The id of a withdrawn one can be used again.
    if (!mayBeStored) setHidden(false);
    return erasure;
  } catch (thrown) {
    setHidden(false);
    if (hasCode(RemudaError.from(thrown), ["client/erase-denied", "client/no-message"])) await table.delete(name);
    throw thrown;
  } finally {
    backlog.count = 0;
  }
}

/** The id of the request's lane in the client's stream. */
async function laneOf(remuda: Remuda, row: Row): Promise<string> {
  const { lane, streamId } = row;
  const { session } = remuda;
  if (isName(lane) || streamId === session.streamId || !/[^0]/.test(lane)) return remuda.lane(lane);
  const current = { streamId: session.streamId, redirection: session.redirection };
  const copy = await successorLane(remuda, { streamId } as AccessAnswer, current as AccessAnswer, lane);
  if (!copy) throw refusal("client/no-message");
  return copy;
}

/** Takes the message and its changes out of the outbox, or waits for their outcome. Returns whether the provider may have any. */
async function withdraw(remuda: Remuda, lane: string, row: Row, store: () => Promise<void>): Promise<boolean> {
  const { id, position } = row.message;
  const isChange = (entry: OutboxEntry): boolean => dataOf(entry, parseChange)?.message.id === id;
  let mayBeStored: boolean | undefined;
  for (const backoff = new Backoff({}, remuda); ; await backoff.wait()) {
    const entries = await entriesIn(remuda, lane);
    const message = entries.find(({ messageId }) => messageId === id);
    // The outbox drops the payload of a durable change, so any later entry that has left may be one.
    const hasLeft = ({ entry, state }: OutboxEntry): boolean => state !== "queued" && entry >= (message?.entry ?? 0n);
    mayBeStored ??= position !== null || !message || entries.some(hasLeft);
    const own = entries.filter((it) => it.state !== "durable" && (it.messageId === id || isChange(it)));
    if (own.length === 0) return mayBeStored;
    const hashes = findReferences(own.map((entry) => dataOf(entry))).map(({ hash }) => hash);
    if (hashes.some((hash) => !row.attached.includes(hash))) {
      row.attached = [...new Set([...row.attached, ...hashes])];
      await store();
    }
    let wasSent = false;
    for (const { entry } of own)
      await remuda.dismiss(entry).catch((thrown: unknown) => {
        if (!hasCode(RemudaError.from(thrown), ["client/already-sent"])) throw thrown;
        wasSent = true;
      });
    if (!wasSent) return mayBeStored;
    mayBeStored = true;
  }
}

function dataOf<T>({ payload }: OutboxEntry, parse?: Parse<T>): T | undefined {
  const parsed = payload && parseData(payload, parse);
  return parsed && "data" in parsed ? parsed.data : undefined;
}

/** The entries of a lane and its companion, and those that are still sealed for an earlier stream. */
async function entriesIn(remuda: Remuda, lane: string): Promise<OutboxEntry[]> {
  const held = await heldEntries(remuda);
  const entries: OutboxEntry[] = held.filter(({ hold }) => hold.streamId !== remuda.session.streamId);
  for await (const entry of remuda.outbox()) if ([lane, companionOf(lane)].includes(entry.lane)) entries.push(entry);
  return entries;
}

/** Anybody may have used a page that started offline. If the sign-in has changed since, the user decides. */
async function requireOwn(remuda: Remuda, heldAtMs: number): Promise<void> {
  const { askUser, askOwner } = remuda.session;
  const { signedInAtMs = 0 } = await untilAnswered(remuda, async () => askOwner?.({}));
  const isOwn = signedInAtMs < heldAtMs || !askUser || (await askUser({ sinceMs: heldAtMs, appends: 1, documents: 0 }));
  if (isOwn !== true) throw isOwn === false ? refusal("client/erase-denied") : disputedError();
}

/** The endpoint does not know the files of withdrawn appends. Adds them to `erasure`. */
async function eraseAttached(remuda: Remuda, { attached, message }: Row, erasure: Erasure): Promise<void> {
  const isDeleted = (hash: string): Promise<boolean> =>
    deleteFile(remuda, { hash }).then(
      () => true,
      (thrown: unknown) => (hasCode(RemudaError.from(thrown), ["client/file-denied"]) ? false : Promise.reject(thrown)),
    );
  for (const hash of attached) {
    if ([...erasure.files, ...erasure.keptFiles].includes(hash)) continue;
    const isErased = message.files && (await untilAnswered(remuda, () => isDeleted(hash)));
    erasure[isErased ? "files" : "keptFiles"].push(hash);
  }
}

/** Resolves once this device has applied the orders. */
async function send(remuda: Remuda, request: Pick<EraseRequest, "lane" | "message">): Promise<EraseAnswer> {
  const { session } = remuda;
  const { erasure } = await untilAnswered(remuda, async () => {
    const answer = await session.askOwner?.({ erase: { streamId: session.streamId, ...request } });
    return answer?.erasure?.outcome === "busy" ? undefined : answer;
  });
  if (!erasure) throw refusal("client/erase-unserved");
  if (erasure.outcome !== "erased")
    throw refusal(erasure.outcome === "denied" ? "client/erase-denied" : "client/no-message");
  await session.applyOrders?.(erasure.orders);
  if (remuda.ended) throw remuda.ended;
  return erasure;
}

/** Repeats `ask` while it fails or gives nothing. Throws only the error that has ended the client. */
async function untilAnswered<T>(remuda: Remuda, ask: () => Promise<T | undefined>): Promise<T> {
  let failures = 0;
  for (const backoff = new Backoff(RETRIES, remuda); ; await backoff.wait()) {
    const answer = await ask().catch((thrown: unknown) => {
      if (!remuda.ended && remuda.status.connection === "open" && ++failures === REPORTED_ATTEMPT)
        remuda.report(thrown);
    });
    if (remuda.ended) throw remuda.ended;
    if (answer !== undefined) return answer;
  }
}

function refusal(code: keyof typeof MEANINGS): RemudaError {
  return new RemudaError({ code, remedy: "surface", meaning: MEANINGS[code] });
}
