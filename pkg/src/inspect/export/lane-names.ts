/** The names from which the ids of lanes derive. Without this check, any empty lane could pass for the log. */

import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import type { Predecessor } from "../../access/types.js";
import { isName } from "../../common/arguments.js";
import { bytesToHex } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";
import { laneNonce } from "../../yjs/lanes.js";
import { areLabels, copyOf, type Header, MAX_LANES, maxNames, utf8 } from "./format.js";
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
  const moreNames = header.lanes === "all" ? (header.moreNames ?? {}) : {};
  if (!names || ![names, copiedNames, moreNames].every((it) => areLabels(it))) return "malformed";
  // With predecessors of the exporter's choice, a name would lead to another lane.
  const isUnsigned = Boolean(authority) && !termsSignature;
  const predecessors = isUnsigned ? [] : (copyOf(header)?.predecessors ?? []);
  const first = isUnsigned ? names : { ...names, ...copiedNames };
  const given = Object.entries(isUnsigned ? first : { ...first, ...moreNames });
  if (Object.keys(first).length > MAX_LANES || given.length > maxNames(predecessors)) return "malformed";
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
