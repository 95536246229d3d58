/** Which of a provider's streams a state can restore. A backup and a restore apply the same rule. */
import type { StreamRecord } from "../base/types.js";
import { Directory } from "../state/directory.js";
import { isStale } from "../state/generation.js";
import { successorOf } from "../state/life-cycle.js";
import { isBlank } from "../state/state.js";
import type { Entries } from "./tenant-record.js";

/** A stream that a provider has open. */
export type OpenStream = Pick<StreamRecord, "streamId" | "owner" | "authorizationGeneration" | "encryptionGeneration">;

export interface Coverage {
  /** The provider has streams, and none of them belongs to these keys or this state. */
  isForeign: boolean;
  /** The streams of these keys of which the state has no record. */
  unknown: string[];
  /** The streams with a revocation that the state lacks. */
  outdated: string[];
}

export async function coverageOf(entries: Entries, owner: string, streams: OpenStream[]): Promise<Coverage> {
  const directory = new Directory(entries, owner);
  const coverage: Coverage = { isForeign: streams.length > 0, unknown: [], outdated: [] };
  for (const stream of streams) {
    const state = await directory.stream(stream.streamId).load();
    if (stream.owner === owner || !isBlank(state)) coverage.isForeign = false;
    if (stream.owner !== owner || successorOf(state.life)) continue;
    if (isBlank(state)) coverage.unknown.push(stream.streamId);
    else if (isStale(state, stream)) coverage.outdated.push(stream.streamId);
  }
  return coverage;
}
