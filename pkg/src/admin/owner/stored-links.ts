/**
 * An encrypted copy of a stream's links to its tenant's other streams, at Remuda's provider.
 * A document's lane derives from the stream's predecessors. Without them, its name would open a new, empty lane.
 */
import { describe } from "../../common/common-error.js";
import type { StreamRecord } from "../base/types.js";
import { isClosed, isStale } from "../state/generation.js";
import { awaitedBy, replaceBy, successorOf } from "../state/life-cycle.js";
import { isBlank, type StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";
import { SealedCopies } from "./sealed-copies.js";

type Links = Pick<StreamState, "redirection"> & { successor?: string };

/** No certificate has this id. */
const LINKS_ID = "e".repeat(32);

/** A stream gets a new generation when it replaces another, or is replaced. */
export function mayHaveLinks({ authorizationGeneration }: StreamRecord): boolean {
  return authorizationGeneration > 1n;
}

export function storeLinks(owner: Owner, links: Links): Promise<boolean> {
  return new SealedCopies<Links>(owner).store(LINKS_ID, links);
}

export async function storeRedirection(owner: Owner): Promise<void> {
  const { redirection } = await owner.state.load();
  if (!redirection || !(await storeLinks(owner, { redirection }))) return;
  await owner.state.change((state) => {
    state.hasStoredLinks = true;
  });
}

/** Releases up to 0.6.0 stored no copy. A provider that cannot store one must still serve its readers. */
export async function storeMissingLinks(owner: Owner): Promise<void> {
  const { redirection, hasStoredLinks } = await owner.state.load();
  if (!redirection || hasStoredLinks || !owner.state.isDurable) return;
  await storeRedirection(owner).catch((thrown: unknown) =>
    console.warn(`remuda: Only \`state\` has the predecessors of ${owner.streamId} for now: ${describe(thrown)}`),
  );
}

/** Returns the stream's state. One without a record of the stream first gets the links. Its members stay unknown. */
export async function recallLinks(owner: Owner): Promise<StreamState> {
  const stored = await owner.state.load();
  if (!isBlank(stored) || stored.redirection) return stored;
  const [links] = await new SealedCopies<Links>(owner).find([LINKS_ID]);
  if (!links) return stored;
  return owner.state.change((state) => {
    if (links.redirection) state.redirection ??= links.redirection;
    if (links.successor && !successorOf(state.life)) state.life = replaceBy(state.life, links.successor);
    return state;
  });
}

/** Also serves a record that is older than the succession, or that was made while the copy could not be read. */
export async function recallMissedLinks(owner: Owner, stream: StreamRecord): Promise<void> {
  const stored = await recallLinks(owner);
  // A copy that the state knows to be unfinished gets its redirection when it is finished.
  if (isBlank(stored) || stored.redirection || awaitedBy(stored.life) || stored.copiedFrom || isClosed(stream)) return;
  const hasSeenAllGenerations = stored.facts?.hasAllAdminKeys && !isStale(stored, stream);
  if (hasSeenAllGenerations) return;
  const [links] = await new SealedCopies<Links>(owner).find([LINKS_ID]);
  const redirection = links?.redirection;
  if (!redirection) return;
  await owner.state.change((state) => {
    state.redirection ??= redirection;
  });
}
