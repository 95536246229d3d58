/** The lane of an erased message, in a form that every later stream of the tenant understands. */
import { laneId } from "../../access/succession/lineage.js";
import type { Redirection } from "../../access/types.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Lane, NewLane } from "../../cbqs/types.js";
import { companionOf, isCompanion } from "../../common/companion.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import type { StreamRecord } from "../base/types.js";
import { readUsage } from "../provider/operator.js";
import { DEFAULT_LANE } from "../records/copy-lanes.js";
import type { ErasedLane } from "../state/erasures.js";
import { findRollback } from "../state/generation.js";
import { copyOf } from "./inherited-erasures.js";
import type { Owner } from "./owner.js";

const MAX_KNOWN_LANES = 10_000;
/** The digits that a companion shares with its lane. */
const SHARED_DIGITS = 48;

/** By lane id. It spares most erasures a client. */
const knownLanes = new Map<string, ErasedLane>();

/** By lane id. A stream that cannot serve a client describes only the lanes that this process has seen. */
export async function describeLanes(
  owner: Owner,
  stream: StreamRecord,
  lanes: string[],
): Promise<Map<string, ErasedLane>> {
  const described = new Map<string, ErasedLane>([
    [DEFAULT_LANE, { nonce: DEFAULT_LANE }],
    [companionOf(DEFAULT_LANE), { nonce: DEFAULT_LANE, isCompanion: true }],
  ]);
  for (const lane of lanes) if (knownLanes.has(lane)) described.set(lane, knownLanes.get(lane) as ErasedLane);
  const unknown = [...new Set(lanes)].filter((lane) => !described.has(lane));
  if (unknown.length === 0 || !(await servesClients(owner, stream))) return described;
  if (knownLanes.size >= MAX_KNOWN_LANES) knownLanes.clear();
  await owner.withClient((remuda) =>
    mapParallel(unknown, SMALL_REQUESTS, async (given) => {
      const listed = await findListed(remuda, given);
      const id = listed?.lane ?? given;
      const nonce = listed?.metadataHash;
      // A named lane carries its nonce as its metadata hash.
      const lane = nonce && laneId(owner.streamId, nonce) === id ? { nonce } : { id, streamId: owner.streamId };
      for (const lanes of [described, knownLanes])
        lanes.set(id, lane).set(companionOf(id), { ...lane, isCompanion: true });
    }),
  );
  return described;
}

export async function servesClients(owner: Owner, stream: StreamRecord): Promise<boolean> {
  if (stream.status !== "active" || findRollback(await owner.state.load(), stream)) return false;
  return (await readUsage(owner)).status !== "quarantined";
}

/** The lane with this id or this companion. The provider lists lanes in the order of their ids. */
async function findListed(remuda: Remuda, id: string): Promise<Lane | undefined> {
  const port: Port<"listLanes"> = remuda.port;
  const first = isCompanion(id) ? id.slice(0, SHARED_DIGITS).padEnd(id.length, "0") : id;
  const before = (BigInt(`0x${first}`) - 1n).toString(16).padStart(id.length, "0");
  const { lanes }: { lanes: Lane[] } = await port.call("listLanes", [before, 1]);
  return lanes.find(({ lane }) => lane === id || companionOf(lane) === id);
}

/**
 * The id that a lane has in this stream, and how to create it. A companion gives those of its lane.
 * Undefined for a lane without a name whose stream is no predecessor. Its sender cannot find its copy either.
 */
export function findLane(
  streamId: string,
  redirection: Redirection | undefined,
  lane: ErasedLane,
): { id: string; creation?: NewLane } | undefined {
  if ("nonce" in lane) {
    const id = lane.nonce === DEFAULT_LANE ? DEFAULT_LANE : laneId(streamId, lane.nonce);
    return { id, creation: { laneNonce: lane.nonce, metadataHash: lane.nonce } };
  }
  if (lane.streamId === streamId) return { id: lane.id };
  const ids = (redirection?.predecessors ?? []).map((predecessor) => predecessor.streamId);
  const index = ids.indexOf(lane.streamId);
  if (index < 0) return undefined;
  const laneNonce = copyOf(lane.id, ids.slice(index + 1));
  return { id: laneId(streamId, laneNonce), creation: { laneNonce } };
}
