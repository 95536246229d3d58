/** The body of `StreamAdmin.erase`. */
import { ownPosition, placeIn, possiblePlacesIn } from "../../access/origin.js";
import { POSITION, recordPosition } from "../../cbqs/position.js";
import { invalid } from "../../common/arguments.js";
import { decode, PART, UPDATE } from "../../documents/message.js";
import { orNull } from "../../files/references.js";
import { unpack } from "../../pack/format.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import { adminError } from "../base/error.js";
import { readErasures, storeErasures } from "../state/erasure-archive.js";
import type { ErasedFile, ErasedLane, ErasedMessage, Erasures } from "../state/erasures.js";
import { successorOf } from "../state/life-cycle.js";
import { requireInCharge } from "../state/standing.js";
import { type Attachments, attachmentsOf } from "./attachments.js";
import { carryOut, type FoundRecord, findRecords } from "./erasure-orders.js";
import { settleErasures } from "./erasures.js";
import { eraseInPredecessors } from "./inherited-erasures.js";
import { describeLanes } from "./lost-messages.js";
import { findLostPositions } from "./lost-positions.js";
import type { Owner } from "./owner.js";

/** The result of `StreamAdmin.erase`. */
export interface Erased {
  /** How many records the positions name. Those that were erased before, or lost in a restore, count too. */
  messages: number;
  /** How many payloads this call has erased. All payloads of a packed record go together. */
  payloads: number;
  /** The hashes of the files that this call has erased. */
  files: string[];
  /** The hashes of the files that the messages name but that stay. With `files: true`, another member has uploaded those. */
  keptFiles: string[];
  /** The time, in milliseconds since 1970, by which the provider's data folder has no remains. It is `Infinity` on PostgreSQL, whose files keep them. */
  goneAtMs: number;
}

/** The hexadecimal digits of a message id that end a position. */
const ID_DIGITS = 8;

export async function erase(owner: Owner, given: unknown, { files = false }: { files?: boolean }): Promise<Erased> {
  const asked = toPositions(given);
  if (typeof files !== "boolean") throw invalid("files", "true or false", files);
  await owner.chain.registry();
  const { stream } = await owner.read();
  await owner.requireRoot(stream);
  const state = await owner.state.load();
  requireInCharge(state);
  const successor = successorOf(state.life);
  if (successor)
    throw adminError(
      "admin/refused",
      `A recovery has replaced this stream. Erase in ${successor}, or by the tenant's name.`,
    );
  const unplaced = asked.filter((position) => !placeIn(owner.streamId, state.redirection, position));
  const lost = await findLostPositions(owner, state, unplaced);
  const positions = asked.filter((position) => !lost.has(position));
  const places = positions.map((position) => possiblePlacesIn(owner.streamId, state.redirection, position));
  const found = new Map((await findRecords(owner, places.flat())).map((record) => [record?.place, record]));
  const candidates = places.map((possible) => possible.flatMap((place) => found.get(place) ?? []));
  const records = positions.map((position, index) => requireMessage(position, candidates[index]));
  const atMs = Date.now();
  const isRepeat = records.some(({ erasedAtMs }) => erasedAtMs !== null);
  const { erasedMessages = [] } = isRepeat ? await readErasures(owner.state, state, ["messages"]) : {};
  const known = new Map(erasedMessages.flatMap(({ messageId, attached }) => (attached ? [[messageId, attached]] : [])));
  const erasures = { erasedMessages: [] as ErasedMessage[], erasedFiles: [] as ErasedFile[] };
  const lanes = await describeLanes(
    owner,
    stream,
    records.map(({ lane }) => lane),
  );
  const mentioned = new Set<string>();
  const named = await mapParallel(records, SMALL_REQUESTS, (record) => attachmentsOf(owner, record));
  for (const [index, record] of records.entries()) {
    const { place, messageId, erasedAtMs, lane } = record;
    const attachments = named[index] as Attachments;
    const attached = erasedAtMs === null ? attachments.own : (known.get(messageId) ?? []);
    const position = positions[index] as string;
    const lacksOrigin = /^0{12}/.test(position);
    erasures.erasedMessages.push({
      position: lacksOrigin ? ownPosition(owner.streamId, state.redirection, place, messageId) : position,
      messageId,
      atMs: erasedAtMs === null ? atMs : Number(erasedAtMs),
      ...(attached.length > 0 && { attached }),
      ...(lacksOrigin && { lacksOrigin }),
      ...(lanes.has(lane) && { lane: lanes.get(lane) as ErasedLane }),
    });
    if (files) erasures.erasedFiles.push(...attached.map((hash) => ({ hash, lane, atMs })));
    for (const hash of [...attached, ...attachments.foreign]) mentioned.add(hash);
  }
  for (const position of lost) erasures.erasedMessages.push({ position, messageId: position.slice(-ID_DIGITS), atMs });
  const goneAtMs = await decide(owner, erasures);
  const erased = new Set(erasures.erasedFiles.map(({ hash }) => hash));
  const others = [...mentioned].filter((hash) => !erased.has(hash));
  const { erasedFiles = [] } = others.length > 0 ? await readErasures(owner.state, state, ["files"]) : {};
  const erasedBefore = new Set(erasedFiles.map(({ hash }) => hash));
  const keptFiles = others.filter((hash) => !erasedBefore.has(hash));
  return { messages: asked.length, payloads: countPayloads(records), files: [...erased], keptFiles, goneAtMs };
}

/** Stores the decision, and applies it to every stream of the tenant. Returns the time by which the disk has no remains. */
export async function decide(owner: Owner, erasures: Erasures): Promise<number> {
  const state = await storeErasures(owner.state, erasures, requireInCharge);
  const goneAtMs = (await settleErasures(owner, state)) ?? (await carryOut(owner, [])).goneAtMs;
  return Math.max(goneAtMs, await eraseInPredecessors(owner, erasures));
}

function toPositions(given: unknown): string[] {
  const positions: unknown[] = Array.isArray(given) ? given : [given];
  for (const position of positions)
    if (typeof position !== "string" || !POSITION.test(position))
      throw invalid("positions", "the `position` of a record, or a list of them", position);
  return [...new Set((positions as string[]).map(recordPosition))];
}

function requireMessage(position: string, candidates: FoundRecord[] = []): FoundRecord {
  const record = candidates.find(({ messageId }) => messageId.startsWith(position.slice(-ID_DIGITS)));
  if (!record?.isMessage) throw adminError("admin/no-message", position);
  const kind = record.isDocument && record.content ? decode(record.content)?.kind : undefined;
  if (kind === UPDATE || kind === PART) {
    const expected = "those of messages. Later edits depend on an edit, so erase its document with `deleteDocument`";
    throw invalid("positions", expected, position);
  }
  return record;
}

/** A record that does not decrypt or unpack counts as one. */
function countPayloads(records: FoundRecord[]): number {
  const countOf = ({ content }: FoundRecord): number => (content && orNull(() => unpack(content))?.length) ?? 1;
  return records.filter(({ erasedAtMs }) => erasedAtMs === null).reduce((sum, record) => sum + countOf(record), 0);
}
