/** Finding and deleting the lanes of a Yjs document. */

import { laneId } from "../../access/succession/lineage.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Lane } from "../../cbqs/types.js";
import { invalid, toHex } from "../../common/arguments.js";
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { isLaneDeleted, storeErasures } from "../state/erasure-archive.js";
import { isClosed, requireCurrent } from "../state/generation.js";
import { requireArrived, requireInCharge } from "../state/standing.js";
import { noncesOf } from "./deleted-documents.js";
import { carryOut } from "./erasure-orders.js";
import { settleErasures } from "./erasures.js";
import { eraseInPredecessors } from "./inherited-erasures.js";
import { hasNamedLane, isLaneOfMessages, laneOfMessages } from "./message-lanes.js";
import type { Owner } from "./owner.js";
import { storeDeletion } from "./stored-deletions.js";

/**
 * The name that `RemudaProvider` was given, which stands for the document's lane and its presence lane.
 * `{ lane }` is the document's lane alone: its id, or eight or more first digits that no other lane has.
 */
export type DocumentName = string | { lane: string };

/** The result of `StreamAdmin.deleteDocument`: the document's lanes, and when their records leave the disk. */
export interface DeletedDocument {
  lanes: string[];
  /** The time, in milliseconds since 1970, by which the provider's data folder has no remains of the document. */
  goneAtMs: number;
}

export interface FoundDocument {
  /** The lane of the edits. It may not exist yet. */
  lane: string;
  /** Those of the document's lanes that exist. */
  existing: Lane[];
}

export function requireFast({ deliveryClass }: StreamRecord): void {
  if (deliveryClass !== "fast") throw invalid("stream", "a fast stream, which documents need", deliveryClass);
}

/** Throws `admin/no-document` if the stream has none of the document's lanes, so a mistyped name never succeeds. */
export async function findDocument(owner: Owner, remuda: Remuda, document: DocumentName): Promise<FoundDocument> {
  const state = await owner.state.load();
  requireArrived(state);
  const wanted = await lanesOf(owner, document);
  const existing: Lane[] = [];
  for await (const entry of remuda.lanes()) if (wanted.some((it) => entry.lane.startsWith(it))) existing.push(entry);
  const [first] = existing;
  // After a migration, only the state says which lane a name has. Without it, the document may well exist.
  if (!first && typeof document === "string" && owner.state.isDurable && !state.redirection)
    requireCurrent(state, (await owner.read()).stream);
  if (!first && typeof document === "string" && (await hasNamedLane(remuda, document))) throw laneOfMessages(document);
  if (!first) throw adminError("admin/no-document", JSON.stringify(document));
  if (typeof document === "string") return { lane: wanted[0], existing };
  if (existing.length > 1) throw invalid("lane", "the start of one lane only", wanted[0]);
  const isDeleted = await isLaneDeleted(owner.state, state, first.lane);
  if (!isDeleted && (await isLaneOfMessages(owner, remuda, first))) throw laneOfMessages(first.lane);
  return { lane: first.lane, existing };
}

export async function requireDeletable(owner: Owner): Promise<void> {
  const { stream } = await owner.read();
  requireFast(stream);
  if (isClosed(stream))
    throw adminError("admin/stream-closed", "its documents can only be deleted together, with `deleteStream`");
  // A call that the provider would refuse must not leave a decision behind.
  await owner.chain.registry();
  await owner.requireRoot(stream);
}

export async function deleteDocument(owner: Owner, document: DocumentName): Promise<DeletedDocument> {
  await requireDeletable(owner);
  await settleErasures(owner, await owner.state.load());
  const { lane, existing } = await owner.withClient((remuda) => findDocument(owner, remuda, document));
  const lanes = [...new Set([lane, ...existing.map((entry) => entry.lane)])];
  const names = typeof document === "string" ? [document] : [];
  const state = await storeErasures(owner.state, { deletedLanes: lanes, deletedDocuments: names }, requireInCharge);
  await storeDeletion(owner, lane, { lanes, names });
  const goneAtMs = (await settleErasures(owner, state)) ?? (await carryOut(owner, [])).goneAtMs;
  return { lanes, goneAtMs: Math.max(goneAtMs, await eraseInPredecessors(owner, {}, { names, lanes })) };
}

/** The ids of a named document's lanes, or the given start of a lane's id. */
async function lanesOf(owner: Owner, document: DocumentName): Promise<[string, ...string[]]> {
  if (typeof document === "string") {
    const [edits, presence] = await noncesOf(owner, document);
    return [laneId(owner.streamId, edits), laneId(owner.streamId, presence)];
  }
  if (typeof document?.lane !== "string") throw invalid("document", "a name or { lane }", document);
  const lane = toHex(document.lane);
  if (!/^[0-9a-f]{8,64}$/.test(lane)) throw invalid("lane", "8 to 64 hex digits", document.lane);
  return [lane];
}
