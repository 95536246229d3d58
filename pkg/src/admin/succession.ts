/** Gives a successor stream its members and the owner's signed redirection. */
import { redirectionMessage } from "../access/redirection.js";
import { markRemoved, memberOf } from "./members.js";
import type { Owner } from "./owner.js";
import { revoke } from "./revocation.js";
import type { StreamState } from "./state.js";
import type { StreamAdmin } from "./stream.js";

/** `signer` has the keys of the old stream, which may no longer exist. Calling it again does no harm. */
export async function succeed(signer: Owner, old: StreamState, to: StreamAdmin, isCopiedById: boolean): Promise<void> {
  const statement = {
    predecessors: [...(old.redirection?.predecessors ?? []), { streamId: signer.streamId, isCopiedById }],
    issuedAtMs: Date.now(),
  };
  const signatures = await signer.signAsAdmin(redirectionMessage(to, statement));
  const inherit = (state: StreamState): void => {
    for (const { user, isRemoved } of old.members) {
      if (isRemoved) markRemoved(state, user);
      else memberOf(state, user);
    }
    if (old.isListOnly) state.isListOnly = true;
    state.redirection = { ...statement, signatures };
  };
  // The new generation shows on the chain that the stream has state, so a loss of that state is noticed.
  await to.state.exclusive((change) => revoke(to.owner, change, inherit, { keepsKey: true }));
}
