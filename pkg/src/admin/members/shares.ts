/** Tells Remuda's provider which members are removed, so that their shares of the quotas go to the others. */
import { nullFor } from "../base/error.js";
import type { Owner } from "../owner/owner.js";

/** The provider takes 1 MiB of tags. */
const MAX_REMOVED = 32_768;

/** Call it after the removed members' grants are void, and after a readmission. */
export async function freeShares(owner: Owner): Promise<void> {
  const { chain, streamId } = owner;
  if (chain.isIndependent) return;
  const removed = (await owner.state.load()).members.filter(({ isRemoved }) => isRemoved).slice(-MAX_REMOVED);
  const members = await Promise.all(removed.map(({ user }) => owner.memberTag(user)));
  // A server may lack the token. The next revocation sends the whole list again.
  await chain
    .operate("POST", `/streams/${streamId}/removed-members`, { members })
    .catch(nullFor("admin/operator-token"));
}
