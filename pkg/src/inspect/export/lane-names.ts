/** The names from which the ids of lanes derive. Without this check, any empty lane could pass for the log. */

import { derivedNonce, laneId } from "../../access/lineage.js";
import type { Predecessor } from "../../access/types.js";
import { isName } from "../../common/arguments.js";
import { bytesToHex } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";
import { laneNonce } from "../../yjs/lanes.js";
import { areLabels, copyOf, type Header, MAX_LANES, utf8 } from "./format.js";
import { quotedName } from "./names.js";

export interface LaneName {
  name: string;
  isDocument: boolean;
}

export type LaneNames = Map<string, LaneName>;

/** A document and a lane can have the same name, so each says which it is. */
export const shownLane = ({ name, isDocument }: LaneName): string =>
  `${isDocument ? "document " : ""}${quotedName(name)}`;

export async function idOfName(
  streamId: string,
  predecessors: Predecessor[],
  { name, isDocument }: LaneName,
): Promise<string> {
  if (isDocument) return laneId(streamId, derivedNonce(predecessors, (await laneNonce(name, "document")) as string));
  return laneId(streamId, bytesToHex(keccak256(utf8(`remuda/name/v1${name.normalize()}`))));
}

export const idIn = (header: Header, named: LaneName): Promise<string> =>
  idOfName(header.streamId, copyOf(header)?.predecessors ?? [], named);

/** The names by lane id, or the code of a fault. */
export async function namesOf(header: Header): Promise<LaneNames | "malformed" | "lane-name"> {
  const { names, copiedNames, authority, termsSignature } = header;
  if (!names || !areLabels(names) || !areLabels(copiedNames)) return "malformed";
  // With predecessors of the exporter's choice, a name would lead to another lane.
  const given = Object.entries(authority && !termsSignature ? names : { ...names, ...copiedNames });
  if (given.length > MAX_LANES) return "malformed";
  const predecessors = authority && !termsSignature ? [] : (copyOf(header)?.predecessors ?? []);
  const found: LaneNames = new Map();
  for (const [lane, name] of given) {
    const gives = async (isDocument: boolean): Promise<boolean> =>
      lane === (await idOfName(header.streamId, predecessors, { name, isDocument }));
    if (isName(name) && (await gives(false))) found.set(lane, { name, isDocument: false });
    else if (await gives(true)) found.set(lane, { name, isDocument: true });
    else return "lane-name";
  }
  return found;
}
