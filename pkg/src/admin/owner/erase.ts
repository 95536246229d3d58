/** The body of `StreamAdmin.erase`. A member's request takes the same path. */
import { placeIn, possiblePlacesIn } from "../../access/succession/origin.js";
import { placeOf } from "../../cbqs/messages/placed.js";
import { POSITION, recordPosition } from "../../cbqs/messages/position.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { invalid } from "../../common/arguments.js";
import { isCompanion } from "../../common/companion.js";
import { RemudaError } from "../../common/error.js";
import { decode, PART, UPDATE } from "../../documents/message.js";
import { orNull } from "../../files/references.js";
import { unpack } from "../../pack/format.js";
import { groupBy, mapParallel, SMALL_REQUESTS } from "../base/each.js";
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import {
  type Appended,
  type ChangeRecord,
  isRefused,
  isRepeatOf,
  readChanges,
  readWithIds,
} from "../records/read-threads.js";
import { readErasures, storeErasures } from "../state/erasure-archive.js";
import type { ErasedMessage, Erasures } from "../state/erasures.js";
import { successorOf } from "../state/life-cycle.js";
import { requireInCharge } from "../state/standing.js";
import type { StreamState } from "../state/state.js";
import { attachmentsOf } from "./attachments.js";
import { servesClients } from "./erased-lanes.js";
import { type Details, ErasureDraft, placed } from "./erasure-draft.js";
import { carryOut, type FoundRecord, findRecords } from "./erasure-orders.js";
import { settleErasures } from "./erasures.js";
import { eraseInPredecessors } from "./inherited-erasures.js";
import { findLostPositions } from "./lost-positions.js";
import type { Owner } from "./owner.js";

/** The result of `StreamAdmin.erase`. */
export interface Erased {
  /** How many records the positions name. Those that were erased before, or lost in a restore, count too. */
  messages: number;
  /** How many payloads of those records this call has erased. All payloads of a packed record go together. */
  payloads: number;
  /**
   * How many edits, reactions and repeats this call has erased with them. Null if no client can read the stream, because it is
   * closed or needs a recovery. They then stay, until that recovery erases the edits and reactions.
   */
  related: number | null;
  /** The hashes of the files that this call has erased. */
  files: string[];
  /** The hashes of the files that the messages or their edits name but that stay. With `files: true`, another member has uploaded those. */
  keptFiles: string[];
  /** The time, in milliseconds since 1970, by which the provider's data folder has no remains. It is `Infinity` on PostgreSQL, whose files keep them. */
  goneAtMs: number;
}

/** A client that may erase in one lane. */
export interface Asker {
  /** The owner's own client has none. */
  user: string | undefined;
  lane: string;
  /** Whether it may erase the messages of others. */
  isAdmin: boolean;
  /** Whether it may do so in every lane. Nothing shows the lane or the author of a lost message. */
  mayEraseLost: boolean;
}

/** A record that a position names. */
interface Named extends FoundRecord {
  position: string;
}

/** The records of one lane that have the id of a named one, and the changes that name such an id. Both are by that id. */
interface Threads {
  records: Map<string, Appended[]>;
  changes: Map<string, ChangeRecord[]>;
}

/** The hexadecimal digits of a message id that end a position. */
const ID_DIGITS = 8;

export async function erase(
  owner: Owner,
  given: unknown,
  { files = false }: { files?: boolean },
  asker?: Asker,
): Promise<Erased> {
  const asked = toPositions(given);
  if (typeof files !== "boolean") throw invalid("files", "true or false", files);
  const { stream, state } = await beginErasure(owner);
  const unplaced = asked.filter((position) => !placeIn(owner.streamId, state.redirection, position));
  const lost = await findLostPositions(owner, state, asker && !asker.mayEraseLost ? [] : unplaced);
  const present = asked.filter((position) => !lost.has(position));
  const records = await findNamed(owner, state, present);
  if (asker && records.some(({ lane }) => lane !== asker.lane)) throw adminError("admin/no-message", `${asked}`);
  const isReadable = records.length > 0 && (await servesClients(owner, stream));
  const threads = isReadable ? await owner.withClient((remuda) => readThreads(remuda, records)) : null;
  const earlier = await findEarlierEntries(owner, state, records);

  const draft = new ErasureDraft(owner, state);
  const terms: Details = { askedBy: asker?.user, ...(files && { erasesFiles: true }) };
  const entries = await mapParallel(records, SMALL_REQUESTS, async (record) => {
    const verified = findVerified(threads, record);
    const [known, ...related] = earlier.get(record) ?? [];
    const author = record.erasedAtMs === null ? await authorOf(owner, record, verified, asker) : known?.author;
    if (asker && !asker.isAdmin && author !== asker.user) throw notTheAuthor();
    const attachments = await attachmentsOf(owner, verified?.payload ?? record.content, author ?? null);
    attachments.own.push(...[known, ...related].flatMap((entry) => entry?.attached ?? []));
    return draft.add(record, {
      ...terms,
      ...draft.attach(attachments, record.lane, terms),
      ...(record.erasedAtMs !== null && { atMs: Number(record.erasedAtMs), askedBy: known?.askedBy }),
      ...(!threads && { isLaneUnread: true }),
      position: record.position,
      author,
    });
  });
  const namedCount = draft.count;
  for (const [index, record] of records.entries())
    await addRelated(draft, threads, record, { ...entries[index], ...terms });

  const erasures = await draft.finish(stream);
  for (const position of lost)
    erasures.erasedMessages.push({ position, messageId: position.slice(-ID_DIGITS), atMs: draft.atMs, ...terms });
  const goneAtMs = await decide(owner, erasures);
  const related = records.length > 0 && !threads ? null : draft.count - namedCount;
  const counts = { messages: asked.length, payloads: countPayloads(records), related };
  return { ...counts, ...(await filesOf(owner, state, draft)), goneAtMs };
}

/** Throws unless these keys and this state may erase in this stream. */
export async function beginErasure(owner: Owner): Promise<{ stream: StreamRecord; state: StreamState }> {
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
  return { stream, state };
}

/** Stores the decision, and applies it to every stream of the tenant. Returns the time by which the disk has no remains. */
export async function decide(owner: Owner, erasures: Erasures): Promise<number> {
  const state = await storeErasures(owner.state, erasures, requireInCharge);
  const goneAtMs = (await settleErasures(owner, state)) ?? (await carryOut(owner, [])).goneAtMs;
  return Math.max(goneAtMs, await eraseInPredecessors(owner, erasures));
}

/** The files that a draft erases, and those that it names but that stay. */
export async function filesOf(
  owner: Owner,
  state: StreamState,
  { files, mentioned }: ErasureDraft,
): Promise<Pick<Erased, "files" | "keptFiles">> {
  const others = [...mentioned].filter((hash) => !files.has(hash));
  const { erasedFiles = [] } = others.length > 0 ? await readErasures(owner.state, state, ["files"]) : {};
  const erasedBefore = new Set(erasedFiles.map(({ hash }) => hash));
  return { files: [...files.keys()], keptFiles: others.filter((hash) => !erasedBefore.has(hash)) };
}

/** Whether later edits of a document depend on the record. */
export function isDocumentEdit({ isDocument, content }: Pick<FoundRecord, "isDocument" | "content">): boolean {
  const kind = isDocument && content ? decode(content)?.kind : undefined;
  return kind === UPDATE || kind === PART;
}

function toPositions(given: unknown): string[] {
  const positions: unknown[] = Array.isArray(given) ? given : [given];
  for (const position of positions)
    if (typeof position !== "string" || !POSITION.test(position))
      throw invalid("positions", "the `position` of a record, or a list of them", position);
  return [...new Set((positions as string[]).map(recordPosition))];
}

async function findNamed(owner: Owner, { redirection }: StreamState, positions: string[]): Promise<Named[]> {
  const places = positions.map((position) => possiblePlacesIn(owner.streamId, redirection, position));
  const found = new Map((await findRecords(owner, places.flat())).map((record) => [record?.place, record]));
  const candidates = places.map((possible) => possible.flatMap((place) => found.get(place) ?? []));
  return positions.map((position, index) => ({ ...requireMessage(position, candidates[index]), position }));
}

function requireMessage(position: string, candidates: FoundRecord[] = []): FoundRecord {
  const record = candidates.find(({ messageId }) => messageId.startsWith(position.slice(-ID_DIGITS)));
  if (!record?.isMessage) throw adminError("admin/no-message", position);
  if (isDocumentEdit(record)) {
    const expected = "those of messages. Later edits depend on an edit, so erase its document with `deleteDocument`";
    throw invalid("positions", expected, position);
  }
  return record;
}

/** By lane. The lane of an erased record is not read again, because nothing can be compared with its content. */
async function readThreads(remuda: Remuda, named: Named[]): Promise<Map<string, Threads>> {
  const threads = new Map<string, Threads>();
  for (const [lane, own] of groupBy(named, ({ lane }) => lane)) {
    const ids = new Set(own.map(({ messageId }) => messageId));
    const hasContent = own.some(({ erasedAtMs }) => erasedAtMs === null);
    const records = hasContent ? await readWithIds(remuda, lane, ids) : [];
    const changes = isCompanion(lane) ? [] : await readChanges(remuda, lane, ({ id }) => ids.has(id));
    threads.set(lane, {
      records: groupBy(records, ({ messageId }) => messageId),
      changes: groupBy(changes, ({ change }) => change.message.id),
    });
  }
  return threads;
}

function findVerified(threads: Map<string, Threads> | null, { lane, messageId, place }: Named): Appended | undefined {
  const records = threads?.get(lane)?.records.get(messageId);
  return records?.find((record) => placeOf(record) === place);
}

/** For each erased record: its entry, and then those of the records that went with it. */
async function findEarlierEntries(
  owner: Owner,
  state: StreamState,
  records: Named[],
): Promise<Map<Named, ErasedMessage[]>> {
  const erased = records.filter(({ erasedAtMs }) => erasedAtMs !== null);
  const { erasedMessages = [] } = erased.length > 0 ? await readErasures(owner.state, state, ["messages"]) : {};
  const byId = groupBy(erasedMessages, ({ messageId }) => messageId);
  const byMessage = groupBy(erasedMessages, ({ belongsTo }) => belongsTo);
  const entriesOf = ({ messageId, place }: Named): ErasedMessage[] => {
    // Any member can use an id, so the place must agree too.
    const isAtPlace = ({ position }: ErasedMessage): boolean =>
      placeIn(owner.streamId, state.redirection, position) === place;
    const entry = byId.get(messageId)?.find(isAtPlace);
    return entry ? [entry, ...(byMessage.get(entry.position) ?? [])] : [];
  };
  return new Map(erased.map((record) => [record, entriesOf(record)]));
}

/** Undefined for a record that readers refuse. Only the owner's own call may rest on the provider's word. */
async function authorOf(
  owner: Owner,
  { certificateId, position }: Named,
  verified: Appended | undefined,
  asker: Asker | undefined,
): Promise<string | null | undefined> {
  if (verified) return isRefused(verified) ? undefined : (verified.author ?? null);
  if (asker) throw adminError("admin/unreachable", `it has not proven the record at ${position} yet`);
  return certificateId ? (await owner.certificates()).userOf(certificateId) : null;
}

function notTheAuthor(): RemudaError {
  const meaning = "Only its author or an admin may erase a message.";
  return new RemudaError({ code: "client/erase-denied", remedy: "surface", meaning });
}

async function addRelated(
  draft: ErasureDraft,
  threads: Map<string, Threads> | null,
  record: Named,
  message: Details,
): Promise<void> {
  const { lane, messageId } = record;
  const verified = findVerified(threads, record);
  const { askedBy, position: belongsTo, author } = message;
  for (const other of threads?.get(lane)?.records.get(messageId) ?? [])
    if (verified && isRepeatOf(verified, other)) draft.add(placed(other), { askedBy, belongsTo, author });
  for (const found of threads?.get(lane)?.changes.get(messageId) ?? [])
    if (found.change.message.author === author) await draft.addChange(found, lane, message);
}

/** A record that does not decrypt or unpack counts as one. */
function countPayloads(records: FoundRecord[]): number {
  const countOf = ({ content }: FoundRecord): number => (content && orNull(() => unpack(content))?.length) ?? 1;
  return records.filter(({ erasedAtMs }) => erasedAtMs === null).reduce((sum, record) => sum + countOf(record), 0);
}
