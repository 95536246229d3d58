/** Applies the restrictions of a record that a restore sets aside to the record that it chooses. */
import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import { laneNonce } from "../../yjs/lanes.js";
import { copyOf } from "../owner/inherited-erasures.js";
import { type Decisions, decisionsOf, obey, RULES, restrictionsOf } from "../state/decisions.js";
import { storeRevocation } from "../state/set-state.js";
import type { TenantRecord } from "./tenant-record.js";

type Lanes = Decisions["deletedLanes"];

/** Changes `chosen.state`, and returns the users whom it has removed. A removal that either record has undone stays undone. */
export function obeyRemovals({ state }: TenantRecord, other: TenantRecord): string[] {
  const { read, join, restriction } = RULES.members;
  const inAnyStream = [...other.streams.values()].map((stream) => restriction(read(stream))).reduce(join, new Map());
  // The current stream has the last word. Release 0.6.0 did not count its readmissions.
  const members = restriction(new Map([...inAnyStream, ...read(other.state)]));
  const before = read(state);
  const removedBefore = restriction(before);
  obey(state, { members });
  const removed = [...restriction(read(state)).keys()].filter((user) => !removedBefore.has(user));
  if (removed.some((user) => before.has(user))) storeRevocation(state);
  return removed;
}

/**
 * Changes `chosen.state`. Returns the deleted lanes that it cannot find there:
 * a lane's id leads to its copies in later streams, but not back to its original.
 */
export async function obeyRestrictions(chosen: TenantRecord, other: TenantRecord): Promise<string[]> {
  const restrictions = restrictionsOf(decisionsOf(other.state));
  const names = [...restrictions.deletedDocuments.keys()];
  const shared = other.lineage.filter((id) => chosen.lineage.includes(id));
  const lanesIn = async (record: TenantRecord): Promise<Lanes> => {
    const copies = shared.map((id) => deletedCopies(other, id, record));
    return copies.reduce(RULES.deletedLanes.join, await lanesOfNames(record, names));
  };
  obey(chosen.state, { ...restrictions, deletedLanes: await lanesIn(chosen) });
  if (chosen.state.life.phase === "deleted") return [];
  const found = await lanesIn(other);
  return [...restrictions.deletedLanes.keys()].filter((lane) => !found.has(lane));
}

async function lanesOfNames({ streamId, state }: TenantRecord, names: string[]): Promise<Lanes> {
  const nonces = await Promise.all(
    names.flatMap((name) => [laneNonce(name, "document"), laneNonce(name, "awareness")]),
  );
  const predecessors = state.redirection?.predecessors ?? [];
  return new Map(nonces.map((nonce) => [laneId(streamId, derivedNonce(predecessors, nonce as string)), Infinity]));
}

/** The lanes that `other` has deleted in the stream `id`, with their ids in the current stream of `record`. */
function deletedCopies(other: TenantRecord, id: string, { lineage }: TenantRecord): Lanes {
  const { read, inSuccessor } = RULES.deletedLanes;
  const stream = other.streams.get(id);
  const later = lineage.slice(lineage.indexOf(id) + 1);
  return stream ? inSuccessor(read(stream), (lane) => copyOf(lane, later)) : new Map();
}
