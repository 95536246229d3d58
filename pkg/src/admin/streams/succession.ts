/** Handing a tenant to its next stream: the members, the owner's decisions and the signed redirection. */
import { placeMapsMessage } from "../../access/place-map.js";
import { redirectionMessage } from "../../access/redirection.js";
import type { Redirection } from "../../access/types.js";
import { revoke } from "../members/revocation.js";
import { inheritDeletions } from "../owner/deleted-documents.js";
import type { Owner } from "../owner/owner.js";
import { withMap } from "../records/copy-places.js";
import { markRemoved, memberOf } from "../state/members.js";
import type { StreamState } from "../state/state.js";
import type { StreamAdmin } from "./stream.js";

export async function signRedirection(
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
    if (old.indexedMembers !== undefined && old.name === state.name) state.indexedMembers ??= 0;
    state.redirection = redirection;
  };
  // The new generation shows on the chain that the stream has state, so a loss of that state is noticed.
  await to.state.exclusive((change) => revoke(to.owner, change, inherit, { keepsKey: true }));
  await inheritDeletions(old, to.owner, isCopiedById);
  const state = await to.state.change((stored) => {
    delete stored.awaits;
    return stored;
  });
  await to.owner.directory.indexMembers(to.state, state);
}
