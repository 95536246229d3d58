/** The operator's answer when a lost state leaves a tenant's predecessors unknown. A stored document checks it. */
import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import { invalid, toId } from "../../common/arguments.js";
import { laneNonce } from "../../yjs/lanes.js";
import type { StreamRecord } from "../base/types.js";
import { documentLanes, requireLineage } from "../owner/lost-lineage.js";
import type { Owner } from "../owner/owner.js";
import { recallLineage, signPredecessors, storeRedirection } from "../owner/stored-links.js";

/** Needed only if `confirmMembers` says that the tenant's documents could open empty. */
export interface LineageOptions {
  /** The name of any document that has content. The call throws unless it finds that document. */
  document?: string | undefined;
  /** The ids of the tenant's streams before its last migration, oldest first. It needs `document`, unless it is empty because the tenant has never moved. */
  movedFrom?: readonly string[] | undefined;
}

export function checkLineage({ document, movedFrom }: LineageOptions): LineageOptions {
  if (document === undefined && movedFrom === undefined) return {};
  movedFrom ??= [];
  if (!Array.isArray(movedFrom)) throw invalid("movedFrom", "a list of stream ids", movedFrom);
  if (typeof document !== "string" && (document !== undefined || movedFrom.length > 0))
    throw invalid("document", "the name of a stored document", document);
  return { document, movedFrom: movedFrom.map((id) => toId(id, "movedFrom")) };
}

/** Stores no predecessors under which the stream lacks `document`, so a wrong answer can be corrected. */
export async function confirmLineage(owner: Owner, stream: StreamRecord, options: LineageOptions): Promise<void> {
  const { document, movedFrom = [] } = options;
  if (document === undefined && !options.movedFrom) return requireLineage(owner, stream);
  await recallLineage(owner);
  if (document === undefined) return;
  const known = await owner.predecessors();
  const added = movedFrom.filter((id) => !known.some(({ streamId }) => streamId === id));
  const predecessors = [...added.map((streamId) => ({ streamId, isCopiedById: true })), ...known];
  const nonce = derivedNonce(predecessors, (await laneNonce(document, "document")) as string);
  const lanes = stream.deliveryClass === "fast" ? await documentLanes(owner) : new Set();
  if (!lanes.has(laneId(owner.streamId, nonce)))
    throw invalid(
      "document",
      "a stored document (after a migration, `movedFrom` or --moved-from must name each earlier stream, oldest first)",
      document,
    );
  if (added.length === 0) return;
  const to = { context: await owner.chain.context(), streamId: owner.streamId };
  const redirection = await signPredecessors(owner, to, predecessors, (await owner.state.load()).redirection?.ranks);
  await owner.state.change((state) => {
    state.redirection = redirection;
    delete state.hasStoredLinks;
  });
  await storeRedirection(owner);
}
