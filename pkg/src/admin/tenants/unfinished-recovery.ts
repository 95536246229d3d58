/** A recovery that has failed, was interrupted, or was running when a backup was taken. */
import { nullIfLost } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "../owner/owner.js";
import { deleteStream } from "../provider/operator.js";
import { isClosed, isStale } from "../state/generation.js";
import { cancelCopy, migrationOf, successorOf } from "../state/life-cycle.js";
import type { StartedRecovery } from "../state/names.js";
import type { StreamState } from "../state/state.js";
import { writeLink } from "../streams/successor-link.js";

/** The generation in the revocation of {@link unlock}, whose grants are void already. */
const VOID_ALREADY = -1;

export async function recordOf({ chain, streamId }: Owner): Promise<StreamRecord | undefined> {
  return (await chain.find(streamId).catch(nullIfLost))?.stream;
}

/**
 * Whether the stored progress still describes both streams. A provider that has started since may be a backup, whose
 * successor lacks records or has an id that devices remember. Starting again is always safe.
 */
export async function canResume(
  owner: Owner,
  started: StartedRecovery,
  providerStart: number | undefined,
  needsAuthors = false,
): Promise<boolean> {
  if ((started.providerStart ?? providerStart) !== providerStart) return false;
  const successor = await owner.ofNonce(BigInt(`0x${started.successorNonce}`));
  const [source, target] = await Promise.all([recordOf(owner.of(started.source.streamId)), recordOf(successor)]);
  const [old, copy] = [
    await owner.of(started.replaces ?? started.source.streamId).state.load(),
    await successor.state.load(),
  ];
  if (target ? isClosed(target) || isStale(copy, target) : copy.facts) return false;
  if (successorOf(old.life) || started.isLost) return true;
  // The earlier attempt lacked the option, so its copies have no signatures.
  if (needsAuthors && target && !copy.authors) return false;
  if (!source || isClosed(source)) return false;
  // A member's first request after `unlock` settles its revocation.
  return (
    migrationOf(old.life)?.target === successor.streamId ||
    !copy.copiedFrom ||
    (old.revoked !== undefined && !copy.redirection)
  );
}

/** Lets members back into the stream. The recovery may have removed some, so their first request replaces the data key. */
export function unlock(state: StreamState, target: string): void {
  if (successorOf(state.life) || migrationOf(state.life)?.target !== target) return;
  state.life = cancelCopy(state.life);
  const key = Math.max(state.published, state.facts?.keyGeneration ?? 0);
  state.revoked = { authorization: VOID_ALREADY, ...state.revoked, key };
}

/** A stream that is copied needs no new key, and may be unable to store one. */
export function cancelUnlock(state: StreamState): void {
  if (state.revoked?.authorization === VOID_ALREADY) delete state.revoked;
}

/** Ends the stream of an outdated recovery that the next one, which copies `source`, does not use. */
export async function retire(outdated: StartedRecovery, source: Owner): Promise<void> {
  const successor = await source.ofNonce(BigInt(`0x${outdated.successorNonce}`));
  const hasSucceeded = successor.streamId === source.streamId;
  const unused = hasSucceeded ? source.of(outdated.source.streamId) : successor;
  const stream = hasSucceeded && outdated.isLost ? undefined : await recordOf(unused);
  if (!stream || isClosed(stream)) return;
  // Members may have used a finished copy of which an older state knows nothing.
  if (!hasSucceeded && isStale(await unused.state.load(), stream)) return;
  if (!source.chain.isIndependent) {
    if (!hasSucceeded && !(await unused.state.load()).redirection) return deleteStream(unused);
    if (hasSucceeded && outdated.salt !== undefined) await writeLink(unused, stream, outdated.salt);
  }
  await unused.submit({ type: "CloseStream", streamId: unused.streamId });
}
