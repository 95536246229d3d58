/** A replaced stream, and the successors of its lanes. */

import type { FormerStream } from "../../cbqs/held.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { isName } from "../../common/arguments.js";
import { dataKeysOf } from "../membership/renewal.js";
import type { AccessAnswer } from "../types.js";
import { laneId } from "./lineage.js";

export const DEFAULT_LANE = "0".repeat(64);

/** The name, or else the new id, of a lane of the earlier stream. */
export type LaneOf = (lane: string) => Promise<string | undefined>;

/** Describes the stream of `old` to the worker of `remuda`, which has started with `answer`. */
export async function formerStream(remuda: Remuda, old: AccessAnswer, answer: AccessAnswer): Promise<FormerStream> {
  return {
    streamId: old.streamId,
    dataKeys: old.dataKeys ? dataKeysOf(old) : null,
    hasAuthors: Boolean(old.authors),
    laneNames: await remuda.session.table("lane", old.streamId).names(),
    predecessors: answer.redirection?.predecessors ?? [],
  };
}

/** The nonce of the copy of an old stream's lane. Undefined unless every move since has copied lanes by id. */
export function successorNonce(
  remuda: Remuda,
  { streamId }: AccessAnswer,
  { redirection }: AccessAnswer,
  lane: string,
): Promise<string | undefined> {
  const port: Port<"copyNonce"> = remuda.port;
  return port.call("copyNonce", [{ streamId, predecessors: redirection?.predecessors }, lane]);
}

export async function successorLane(
  remuda: Remuda,
  old: AccessAnswer,
  answer: AccessAnswer,
  lane: string,
): Promise<string | undefined> {
  const nonce = await successorNonce(remuda, old, answer, lane);
  return nonce && laneId(answer.streamId, nonce);
}

/** `successorOf` gives the new id of a lane without a name, if that is known. */
export async function appendedLanes(old: Remuda, successorOf: LaneOf): Promise<LaneOf> {
  const names = new Map([[DEFAULT_LANE, DEFAULT_LANE]]);
  const stored = await old.session.table("lane").names();
  for (const name of stored.filter(isName)) names.set(await old.lane(name), name);
  return async (lane) => names.get(lane) ?? successorOf(lane);
}
