/**
 * Carries each kind of work from a replaced stream to its successor. The first text of a page does not wait for this module.
 * The old rows are deleted only after the new ones are stored. Two tabs may both carry them, which does no harm.
 */

import type { FormerStream } from "../cbqs/held.js";
import { rightsOf } from "../cbqs/page/access.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { isName } from "../common/arguments.js";
import { jsonObject } from "../common/http.js";
import { unpack, updatesOf } from "../documents/content.js";
import { laneOfRescued } from "../documents/rescued-edits.js";
import { isUnaccepted, type Origin, type Row, RowStore, rowId } from "../documents/row-store.js";
import { rescuedIds } from "../keys/document-rows.js";
import { shareEdits, unloadedEdits } from "./edits.js";
import { files, rowsOf } from "./files.js";
import type { ListedWork } from "./index.js";
import type { Kind } from "./work.js";

/** A lane of the successor, and the nonce that creates it. */
export interface NewLane {
  lane: string;
  laneNonce: string;
}

/** Documents move without a client of the old stream. */
export interface DocumentMove {
  /** A client of the successor. */
  remuda: Remuda;
  documents: RowStore;
  /** Undefined if only the document's name can give its new lane. */
  newLane(lane: string): Promise<NewLane | undefined>;
  /** One document's failure must not hold back the others. */
  report(thrown: unknown): void;
}

export interface Move extends DocumentMove {
  /** A client of the old stream. */
  source: Remuda;
  former(): Promise<FormerStream>;
  /** The message ids that an earlier release has carried already. */
  movedAppends: string[];
  /** The name, or else the new id, of an old lane. */
  laneOf(lane: string): Promise<string | undefined>;
  onAppendsMoved(): void;
}

const CARRIERS: Record<Kind, (move: Move) => Promise<void>> = {
  edit: carryDocuments,
  append: carryAppends,
  file: carryFiles,
};

export async function carryWork(move: Move): Promise<void> {
  for (const carry of Object.values(CARRIERS)) await carry(move);
}

/** Gives the work of earlier streams the lanes that have replaced its own in the stream of `remuda`. */
export async function inCurrentLanes({ session }: Remuda, work: ListedWork[]): Promise<ListedWork[]> {
  for (const item of work) {
    const former = session.formers?.find(({ streamId }) => streamId === item.streamId);
    item.lane = (await former?.successorOf(item.lane)) ?? item.lane;
  }
  return work;
}

/** The ids of the streams for which the user has queued files. */
export function streamsWithFiles(remuda: Remuda): Promise<string[]> {
  return rowsOf(remuda).lanesWith("edit");
}

/** With `needsEdits`, a document without edits stays. */
export async function carryDocuments(move: DocumentMove, needsEdits = false): Promise<void> {
  const { documents, newLane, report } = move;
  const unloaded = rescuedIds(documents.owner).map(laneOfRescued);
  const edited = await documents.lanesWith("edit");
  const stored = needsEdits ? [] : await documents.lanesWith("state");
  for (const lane of new Set([...edited, ...unloaded, ...stored])) {
    const to = await newLane(lane);
    if (to) await carryDocument(move, lane, to).catch(report);
  }
}

/** The verified content moves too, as edits. The document sends those that the successor lacks. */
export async function carryDocument({ remuda, documents }: DocumentMove, lane: string, to: NewLane): Promise<void> {
  const edits = await documents.read(lane, "edit");
  const states = await documents.read(lane, "state");
  const unloaded = await unloadedEdits(documents, lane);
  if (edits.length + states.length + unloaded.length === 0) return;
  const { user, grant } = remuda.session;
  // A reader's copy is shown as unverified, and is never sent. Its own edits stay unsaved until it may write again.
  const carried = rightsOf(user, grant).verbs.includes("APPEND") ? "carried" : "painted";
  const { laneNonce } = to;
  const edit = (bytes: Uint8Array, origin?: Origin): Row => ({ id: rowId(), kind: "edit", bytes, origin, laneNonce });
  const moved = (row: Row): Row => {
    if (isUnaccepted(row)) return row;
    return edit(row.bytes, row.origin === "lost" || row.origin === "carried" ? carried : row.origin);
  };
  const verified = updatesOf(states.flatMap(({ bytes }) => unpack(bytes)));
  const rows = [
    ...verified.map((update) => edit(update, carried)),
    ...edits.map(moved),
    ...unloaded.map(({ bytes }) => edit(bytes)),
  ];
  await RowStore.confirmed(remuda).write(to.lane, rows);
  shareEdits(remuda, to.lane, rows);
  await documents.write(lane, [], [...edits, ...states]);
  for (const { remove } of unloaded) await remove();
}

/** The entries become held, and `settleWork` seals them anew. `crate/remuda/src/succession/` has the rules. */
async function carryAppends({ remuda, source, former, movedAppends, onAppendsMoved }: Move): Promise<void> {
  const sourcePort: Port<"outboxAddress"> = source.port;
  const port: Port<"takeOverOutbox"> = remuda.port;
  const outbox = await sourcePort.call("outboxAddress", []);
  const moved = await port.call("takeOverOutbox", [outbox, await former(), movedAppends]);
  if (moved > 0) onAppendsMoved();
}

/** A file whose lane has no known successor moves too, so that the queue shows its refusal. */
async function carryFiles({ remuda, source, laneOf }: Move): Promise<void> {
  for (const { row, lane: old, page } of await files.list(source)) {
    if (page) continue;
    const lane = isName(old) ? old : ((await laneOf(old)) ?? old);
    const bytes = new TextEncoder().encode(JSON.stringify({ ...jsonObject(row.bytes), lane }));
    await rowsOf(remuda).write(remuda.session.streamId, [{ ...row, bytes }]);
    await rowsOf(source).write(source.session.streamId, [], [row]);
  }
}
