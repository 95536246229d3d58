/** Applies the removals and deletions of a record that a restore sets aside to the record that it chooses. */
import { derivedNonce, laneId } from "../../access/lineage.js";
import { laneNonce } from "../../yjs/lanes.js";
import { markDeleted } from "../owner/deleted-documents.js";
import { addErasures } from "../state/erasures.js";
import { markClosed, markTenantDeleted, wasClosed } from "../state/life-cycle.js";
import { decisionCount, markRemoved, memberOf } from "../state/members.js";
import { storeRemoval } from "../state/set-state.js";
import type { TenantRecord } from "./tenant-record.js";

/** Changes `chosen.state`, and returns the users whom it has removed. A removal that `chosen` has undone stays undone. */
export function carryRemovals(chosen: TenantRecord, other: TenantRecord): string[] {
  const { state } = chosen;
  const known = new Map(state.members.map((member) => [member.user, member]));
  const removed: string[] = [];
  for (const member of [...other.streams.values()].flatMap(({ members }) => members)) {
    const { user, isRemoved, readmissions } = member;
    const own = known.get(user);
    if (!isRemoved || (own && (own.isRemoved || decisionCount(own) > decisionCount(member)))) continue;
    // A later stream of the other record may have readmitted the user.
    if (other.state.members.some((it) => it.user === user && !it.isRemoved)) continue;
    if (own) storeRemoval(state, user);
    else markRemoved(state, user);
    const stored = memberOf(state, user);
    if (readmissions) stored.readmissions = readmissions;
    known.set(user, stored);
    removed.push(user);
  }
  return removed;
}

/**
 * Changes `chosen.state`. Returns the deleted lanes that it cannot find there:
 * a lane's id leads to its copies in later streams, but not back to its original.
 */
export async function carryDeletions(chosen: TenantRecord, other: TenantRecord): Promise<string[]> {
  const { state } = chosen;
  if (other.state.life.phase === "deleted") state.life = markTenantDeleted(state.life);
  if (wasClosed(other.state.life)) state.life = markClosed(state.life);
  addErasures(state, other.state);
  const names = other.state.deletedDocuments ?? [];
  const newNames = names.filter((name) => !state.deletedDocuments?.includes(name));
  const lanes = await lanesOfNames(chosen, newNames);
  const found = new Set(await lanesOfNames(other, names));
  for (const id of other.lineage.filter((id) => chosen.lineage.includes(id))) {
    const deleted = other.streams.get(id)?.deletedLanes ?? [];
    lanes.push(...copiesOf(deleted, id, chosen));
    for (const lane of copiesOf(deleted, id, other)) found.add(lane);
  }
  const known = new Set(state.deletedLanes);
  if (lanes.some((lane) => !known.has(lane))) markDeleted(state, lanes, newNames);
  return state.life.phase === "deleted" ? [] : (other.state.deletedLanes ?? []).filter((lane) => !found.has(lane));
}

async function lanesOfNames({ streamId, state }: TenantRecord, names: string[]): Promise<string[]> {
  const nonces = await Promise.all(
    names.flatMap((name) => [laneNonce(name, "document"), laneNonce(name, "awareness")]),
  );
  return nonces.map((nonce) => laneId(streamId, derivedNonce(state.redirection?.predecessors ?? [], nonce as string)));
}

/** The ids that lanes of the stream `from` have in the record's current stream. */
function copiesOf(lanes: string[], from: string, { lineage }: TenantRecord): string[] {
  const later = lineage.slice(lineage.indexOf(from) + 1);
  return lanes.map((lane) => later.reduce((nonce, streamId) => laneId(streamId, nonce), lane));
}
