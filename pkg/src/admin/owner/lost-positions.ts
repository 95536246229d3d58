/** Recognises the positions of messages that a restore has lost. Devices may still have those. */
import { currentForm, prefixesOf } from "../../access/succession/origin.js";
import { originOfPosition } from "../../cbqs/messages/position.js";
import type { StreamState } from "../state/state.js";
import { wasLeftOut } from "./lost-messages.js";
import type { Owner } from "./owner.js";

/** A position counts only if the state shows its stream to be the tenant's. Another tenant's must not pass for erased. */
export async function findLostPositions(owner: Owner, state: StreamState, positions: string[]): Promise<Set<string>> {
  const { redirection } = state;
  if (!redirection || positions.length === 0) return new Set();
  const prefixes = new Set([...prefixesOf(owner.streamId, redirection), ...(await namedPrefixes(owner, state))]);
  const isLost = (position: string): boolean => {
    const { prefix } = originOfPosition(currentForm(owner.streamId, redirection, position));
    return prefixes.has(prefix) && wasLeftOut(owner.streamId, redirection, position);
  };
  return new Set(positions.filter(isLost));
}

/** The streams between a restored backup and its successor are no predecessors. Only the name's record has them. */
async function namedPrefixes({ directory }: Owner, { name }: StreamState): Promise<string[]> {
  if (name === undefined) return [];
  const { streams = [] } = await (await directory.record(name)).file.load();
  const prefixOf = async (streamId: string): Promise<string[]> =>
    prefixesOf(streamId, (await directory.stream(streamId).load()).redirection).slice(-1);
  return (await Promise.all(streams.map(({ streamId }) => prefixOf(streamId)))).flat();
}
