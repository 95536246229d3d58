/** The link from a stream to its successor: the owner nonce, the members and the signed redirection. */
import { placeMapsMessage } from "../access/place-map.js";
import { redirectionMessage } from "../access/redirection.js";
import type { Redirection } from "../access/types.js";
import { RemudaError } from "../common/error.js";
import { withMap } from "./copy-places.js";
import { isStale } from "./generation.js";
import { randomHex } from "./keys.js";
import { markRemoved, memberOf } from "./members.js";
import type { Owner } from "./owner.js";
import { revoke } from "./revocation.js";
import type { StreamState } from "./state.js";
import type { StreamAdmin } from "./stream.js";
import type { StreamRecord } from "./types.js";

/** A successor's owner nonce starts with this many digits of its predecessor's id. */
const LINK_DIGITS = 8;

/** The rest is random, so that a second recovery from the same backup gets other keys. */
export function successorNonce(streamId: string): string {
  return streamId.slice(0, LINK_DIGITS) + randomHex(8 - LINK_DIGITS / 2);
}

/**
 * Finds the successor of a closed stream on Remuda's provider, for state that has forgotten the recovery.
 * It signs the redirection again, without which no client would find the documents. The members stay unknown.
 */
export async function rediscover(owner: Owner, closed: StreamRecord): Promise<Owner | null> {
  const { chain } = owner;
  const old = await owner.state.load();
  if (old.successor) return owner.of(old.successor);
  if (chain.readChain || !isStale(old, closed)) return null;
  for (const id of await chain.streamIds()) {
    const stream = (await chain.find(id).catch(skipQuarantined))?.stream;
    const link = stream?.ownerNonce.toString(16).padStart(16, "0").slice(0, LINK_DIGITS);
    if (stream?.owner !== closed.owner || link !== closed.streamId.slice(0, LINK_DIGITS)) continue;
    // A true successor is of the same kind. Its generation has risen, so a forgotten one admits nobody before a confirmation.
    const isAlike = stream.deliveryClass === closed.deliveryClass && stream.encrypted === closed.encrypted;
    if (!isAlike || stream.authorizationGeneration === 1n) continue;
    const redirection = await signRedirection(owner, old, { context: await chain.context(), streamId: id }, true);
    const successor = owner.of(id);
    await successor.state.change((state) => {
      state.redirection ??= redirection;
    });
    return successor;
  }
  return null;
}

function skipQuarantined(thrown: unknown): null {
  if (RemudaError.from(thrown).code === "admin/stream-quarantined") return null;
  throw thrown;
}

async function signRedirection(
  signer: Owner,
  old: StreamState,
  to: { context: string; streamId: string },
  isCopiedById: boolean,
): Promise<Redirection> {
  const statement = {
    predecessors: [...(old.redirection?.predecessors ?? []), { streamId: signer.streamId, isCopiedById }],
    issuedAtMs: Date.now(),
  };
  const redirection = { ...statement, signatures: await signer.signAsAdmin(redirectionMessage(to, statement)) };
  const { target, places } = old.migration ?? {};
  if (!places || target !== to.streamId) return redirection;
  const maps = withMap(old.redirection?.places?.maps, { streamId: signer.streamId, ...places });
  const signatures = await signer.signAsAdmin(placeMapsMessage(to, statement.issuedAtMs, maps));
  return { ...redirection, places: { maps, signatures } };
}

/** `signer` has the keys of the old stream, which may no longer exist. Calling it again does no harm. */
export async function succeed(signer: Owner, old: StreamState, to: StreamAdmin, isCopiedById: boolean): Promise<void> {
  const redirection = await signRedirection(signer, old, to, isCopiedById);
  const inherit = (state: StreamState): void => {
    for (const { user, isRemoved } of old.members) {
      if (isRemoved) markRemoved(state, user);
      else memberOf(state, user);
    }
    if (old.isListOnly) state.isListOnly = true;
    state.redirection = redirection;
  };
  // The new generation shows on the chain that the stream has state, so a loss of that state is noticed.
  await to.state.exclusive((change) => revoke(to.owner, change, inherit, { keepsKey: true }));
}
