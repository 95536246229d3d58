/** Makes a tenant's next stream obey the tenant's decisions. Every step can be repeated. */
import { laneId } from "../../access/succession/lineage.js";
import { type Decisions, inSuccessor, RULES, type Settings, storeDecisions } from "../state/decisions.js";
import { createLanes, documentNonces } from "./deleted-documents.js";
import { settleErasures } from "./erasures.js";
import { replaceLostMessages } from "./lost-messages.js";
import { eraseUnreadChanges } from "./orphans.js";
import type { Owner } from "./owner.js";
import { configure, pick } from "./settings.js";

/** What a copy has done with the lanes of its source. */
export interface CopiedLanes {
  /** The new id of each lane, by its old id. */
  copies: Record<string, string>;
  /** Whether a lane without a copy gets its old id as its nonce. */
  isCopiedById: boolean;
}

/** `decisions` are those of the source. The target must have its redirection and its settings. */
export async function reconcile(target: Owner, decisions: Decisions, lanes: CopiedLanes): Promise<void> {
  const hasLanes = decisions.deletedLanes.size + decisions.deletedDocuments.size > 0;
  const hasDocuments = hasLanes && (await target.read()).stream.deliveryClass === "fast";
  const copyOf = (lane: string): string | undefined =>
    hasDocuments && lanes.isCopiedById ? (lanes.copies[lane] ?? laneId(target.streamId, lane)) : undefined;
  const { settings, ...inherited } = inSuccessor(decisions, copyOf);
  if (hasDocuments) {
    const named = await createDeletedLanes(target, decisions, lanes);
    inherited.deletedLanes = RULES.deletedLanes.join(inherited.deletedLanes, named);
  }
  await storeDecisions(target.state, inherited);
  await settleErasures(target, await target.state.load());
  await replaceLostMessages(target);
  await eraseUnreadChanges(target);
}

/** A browser that still has a deleted document would bring it along, and only a closed lane refuses it. Returns the lanes of the names. */
async function createDeletedLanes(
  target: Owner,
  { deletedLanes, deletedDocuments }: Decisions,
  { copies, isCopiedById }: CopiedLanes,
): Promise<Decisions["deletedLanes"]> {
  const named = await documentNonces(target, deletedDocuments.keys());
  const uncopied = isCopiedById ? [...deletedLanes.keys()].filter((lane) => !copies[lane]) : [];
  const nonces = [...uncopied, ...named];
  if (nonces.length > 0 && !target.chain.isIndependent)
    await target.withClient((remuda) => createLanes(remuda, nonces));
  return new Map(named.map((nonce) => [laneId(target.streamId, nonce), Date.now()]));
}

/** For a stream that has no settings of its own. The provider gets the configuration before the state has it. */
export async function adoptSettings(target: Owner, settings: Settings): Promise<void> {
  const { config: own } = await target.state.load();
  const changes = pick(settings.config ?? {}, (field, value) => value !== own?.[field]);
  if (Object.keys(changes).length > 0) await configure(target, changes);
  await target.state.change((state) => {
    const { config, configBlock } = state;
    RULES.settings.write(state, { ...settings, config, configBlock } as Settings);
  });
}
