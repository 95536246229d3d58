/**
 * An encrypted copy of a stream's links to its tenant's other streams, at Remuda's provider.
 * A document's lane derives from the stream's predecessors. Without them, its name would open a new, empty lane.
 */
import { unpackPlaces } from "../../access/succession/packed-places.js";
import { redirectionMessage } from "../../access/succession/redirection.js";
import type { Predecessor, Redirection } from "../../access/types.js";
import { MIN_RANK } from "../../cbqs/messages/position.js";
import { describe } from "../../common/common-error.js";
import type { StreamRecord } from "../base/types.js";
import { packPlaces } from "../records/pack-places.js";
import { isClosed, isStale } from "../state/generation.js";
import { awaitedBy, replaceBy, successorOf } from "../state/life-cycle.js";
import { type Change, isBlank, type StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";
import { SealedCopies } from "./sealed-copies.js";

type Links = Pick<StreamState, "redirection"> & { successor?: string };

/** No certificate has these ids. */
const LINKS_ID = "e".repeat(32);
/** This copy says that the stream has no predecessor. It has its own id, so that it can never replace the links. */
const ORIGINAL_ID = "d".repeat(32);

/** A stream gets a new generation when it replaces another, or is replaced. */
export function mayHaveLinks({ authorizationGeneration }: StreamRecord): boolean {
  return authorizationGeneration > 1n;
}

/**
 * How often the grants were voided without a new data key. Every succession does that, so zero rules one out.
 * More shows nothing: a new admin key does the same, and so does a removal without encryption.
 */
export function possibleSuccessions({ authorizationGeneration, encryptionGeneration }: StreamRecord): number {
  return Number(authorizationGeneration - 1n - encryptionGeneration);
}

/** A state admits members only once it has the stream's predecessors. */
export function hasAdmitted({ members }: StreamState): boolean {
  return members.some(({ isRemoved }) => !isRemoved);
}

/** Whether the state has lost its record of the stream, and no confirmation has replaced that record. */
export function isLost(state: StreamState): boolean {
  return isBlank(state) || (Boolean(state.isStale ?? state.isDoubted) && !hasAdmitted(state));
}

/** `earlier` are the ranks of the predecessors. */
export async function signPredecessors(
  signer: Owner,
  to: { context: string; streamId: string },
  predecessors: Predecessor[],
  earlier: Redirection["ranks"] = {},
): Promise<Redirection> {
  const statement = { predecessors, issuedAtMs: Date.now() };
  // A restore forgets the successors since its backup. Only the time still ranks this stream after them.
  const rank = Math.max(statement.issuedAtMs, MIN_RANK, ...Object.values(earlier).map((before) => before + 1));
  const ranks = { [to.streamId]: rank, ...earlier };
  return { ...statement, ranks, signatures: await signer.signAsAdmin(redirectionMessage(to, statement)) };
}

export function storeLinks(owner: Owner, links: Links): Promise<boolean> {
  return new SealedCopies<Links>(owner).store(LINKS_ID, links);
}

export async function storeRedirection(owner: Owner): Promise<void> {
  const { redirection } = await owner.state.load();
  if (!redirection || !(await storeLinks(owner, { redirection: await packPlaces(redirection) }))) return;
  await owner.state.change((state) => {
    state.hasStoredLinks = true;
  });
}

/** Stores a copy that is still missing. A provider that cannot store one must still serve its readers. */
export async function storeMissingLinks(owner: Owner, stream: StreamRecord): Promise<void> {
  const state = await owner.state.load();
  // The predecessors that a lost state has found again may be incomplete.
  if (state.hasStoredLinks || !owner.state.isDurable || isLost(state)) return;
  if (!state.redirection) return storeOriginal(owner, owner.state.change, stream);
  await storeRedirection(owner).catch((thrown: unknown) => warnOfMissingCopy(owner, thrown));
}

/** Stores that a stream has no predecessor, once its generations no longer show that. */
export async function storeOriginal(owner: Owner, change: Change, stream: StreamRecord): Promise<void> {
  if (stream.deliveryClass !== "fast" || possibleSuccessions(stream) <= 0 || !owner.state.isDurable) return;
  const state = await owner.state.load();
  const isSuccessor = state.redirection || state.copiedFrom || awaitedBy(state.life);
  if (state.hasStoredLinks || isSuccessor || (isStale(state, stream) && !hasAdmitted(state))) return;
  const storing = new SealedCopies<Links>(owner).store(ORIGINAL_ID, {});
  if (!(await storing.catch((thrown: unknown) => warnOfMissingCopy(owner, thrown)))) return;
  await change((stored) => {
    if (!stored.redirection) stored.hasStoredLinks = true;
  });
}

function warnOfMissingCopy({ streamId }: Owner, thrown: unknown): void {
  console.warn(`remuda: Only \`state\` knows any predecessors of ${streamId} for now: ${describe(thrown)}`);
}

/** Whether the provider has a copy of the predecessors, or of their absence. The state gets those that it lacks. */
export async function recallLineage(owner: Owner): Promise<boolean> {
  const [links, original] = await new SealedCopies<Links>(owner).find([LINKS_ID, ORIGINAL_ID]);
  const redirection = links?.redirection && (await unpackPlaces(links.redirection));
  if (!redirection) return Boolean(links ?? original);
  await owner.state.change((state) => {
    const known = state.redirection?.predecessors.length ?? 0;
    if (known < redirection.predecessors.length) state.redirection = redirection;
  });
  return true;
}

/** Returns the stream's state. One without a record of the stream first gets the links. Its members stay unknown. */
export async function recallLinks(owner: Owner): Promise<StreamState> {
  const stored = await owner.state.load();
  if (!isBlank(stored) || stored.redirection) return stored;
  const [links] = await new SealedCopies<Links>(owner).find([LINKS_ID]);
  if (!links) return stored;
  const redirection = links.redirection && (await unpackPlaces(links.redirection));
  return owner.state.change((state) => {
    if (redirection) state.redirection ??= redirection;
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
  if (!hasSeenAllGenerations) await recallLineage(owner);
}
