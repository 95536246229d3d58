/** What a tenant's next stream gets from the last one: the owner's decisions and the signed redirection. */
import { placeMapsMessage } from "../../access/succession/place-map.js";
import type { Redirection } from "../../access/types.js";
import { invalid } from "../../common/arguments.js";
import { keepsHistory } from "../base/config.js";
import { endCopy, leaveCopyKey } from "../members/copy-key.js";
import { hasDevicesWithoutHistory } from "../members/devices.js";
import { revoke } from "../members/revocation.js";
import type { Owner } from "../owner/owner.js";
import { type CopiedLanes, reconcile } from "../owner/reconcile.js";
import { configure, hasOwnRetention, inheritConfigured } from "../owner/settings.js";
import { signPredecessors, storeRedirection } from "../owner/stored-links.js";
import { storeNote } from "../owner/stream-note.js";
import { withMap } from "../records/copy-places.js";
import { type Decisions, obey, RULES } from "../state/decisions.js";
import { retentionOf } from "../state/facts.js";
import { migrationOf, stopAwaiting } from "../state/life-cycle.js";
import { markRemoved } from "../state/members.js";
import type { StreamState } from "../state/state.js";
import type { StreamAdmin } from "./stream.js";

export async function signRedirection(
  signer: Owner,
  old: StreamState,
  to: { context: string; streamId: string },
  isCopiedById: boolean,
): Promise<Redirection> {
  const predecessors = [...(old.redirection?.predecessors ?? []), { streamId: signer.streamId, isCopiedById }];
  const redirection = await signPredecessors(signer, to, predecessors, old.redirection?.ranks);
  const { target, places } = migrationOf(old.life) ?? {};
  if (!places || target !== to.streamId) return redirection;
  const maps = withMap(old.redirection?.places?.maps, { streamId: signer.streamId, ...places });
  const signatures = await signer.signAsAdmin(placeMapsMessage(to, redirection.issuedAtMs, maps));
  return { ...redirection, places: { maps, signatures } };
}

interface Succession {
  decisions: Decisions;
  lanes: CopiedLanes;
}

/** Passes the redirection and the decisions to the tenant's next stream. Calling it again does no harm. */
export async function succeed(
  source: Owner,
  old: StreamState,
  to: StreamAdmin,
  inheritance: Succession,
): Promise<void> {
  const { decisions, lanes } = inheritance;
  const redirection = await signRedirection(source, old, to, lanes.isCopiedById);
  const { encrypted } = (await to.owner.read()).stream;
  const inherit = (state: StreamState): void => {
    const isRepeat = state.redirection?.predecessors.at(-1)?.streamId === source.streamId;
    const { read, restriction } = RULES.members;
    // The counts of two streams are unrelated before the first call, so the removals of both stand.
    const removed = isRepeat ? [] : [read(state), decisions.members].flatMap((it) => [...restriction(it).keys()]);
    obey(state, { members: decisions.members, isListOnly: decisions.isListOnly });
    for (const user of removed) markRemoved(state, user);
    if (old.indexedMembers !== undefined && old.name === state.name) state.indexedMembers ??= 0;
    // Clients may have stored positions since an earlier call.
    state.redirection = isRepeat ? { ...redirection, ranks: state.redirection?.ranks ?? {} } : redirection;
    delete state.hasStoredLinks;
    if (encrypted && !isRepeat) endCopy(state, old);
  };
  // The new generation shows on the chain that the stream has state, so a loss of that state is noticed.
  await to.state.exclusive((change) => revoke(to.owner, change, inherit, { keepsKey: true }));
  // Such a device must read every record after the handover, however late it returns.
  if (encrypted && hasDevicesWithoutHistory(old)) await leaveCopyKey(to.owner);
  await storeRedirection(to.owner);
  await reconcile(to.owner, decisions, lanes);
  await storeNote(to.owner);
  const state = await to.state.change((stored) => {
    stored.life = stopAwaiting(stored.life);
    delete stored.incoming;
    return stored;
  });
  await to.owner.directory.indexMembers(to.state, state);
}

/** A migration's target gets the fields that `configure` has set. It keeps records at least as long, unless its own retention is set. */
export async function migrateSettings(from: Owner, old: StreamState, to: Owner, isFinal: boolean): Promise<void> {
  const [{ stream: source }, { stream: target }] = await Promise.all([from.read(), to.read()]);
  if (source.deliveryClass === target.deliveryClass) await inheritConfigured(old, to, target, isFinal);
  const retentionMs = retentionOf(old, source);
  const own = await to.state.load();
  if (hasOwnRetention(own) || retentionMs <= retentionOf(own, target)) return;
  if (to.chain.isIndependent && keepsHistory(target.deliveryClass, retentionMs))
    throw invalid(
      "to",
      "created with `config.retentionMs`, because a real chain keeps less than `from`",
      "its default",
    );
  await configure(to, { retentionMs });
}
