/** Handing a tenant to its next stream: the settings, the members, the owner's decisions and the signed redirection. */
import { placeMapsMessage } from "../../access/place-map.js";
import type { Redirection } from "../../access/types.js";
import { invalid } from "../../common/arguments.js";
import { keepsHistory } from "../base/config.js";
import { inheritAdminKey } from "../members/admin-key.js";
import { endCopy, leaveCopyKey } from "../members/copy-key.js";
import { hasDevicesWithoutHistory } from "../members/devices.js";
import { revoke } from "../members/revocation.js";
import { inheritErasures } from "../owner/inherited-erasures.js";
import type { Owner } from "../owner/owner.js";
import { configure, hasOwnRetention, inheritConfigured, pick } from "../owner/settings.js";
import { signPredecessors, storeRedirection } from "../owner/stored-links.js";
import { storeNote } from "../owner/stream-note.js";
import { withMap } from "../records/copy-places.js";
import { retentionOf } from "../state/facts.js";
import { migrationOf, stopAwaiting } from "../state/life-cycle.js";
import { markRemoved, memberOf } from "../state/members.js";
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

export interface Handover {
  purpose: "migration" | "recovery";
  isCopiedById: boolean;
  /** False if the old stream is lost or closed. */
  isSourceOpen: boolean;
}

/**
 * Passes the settings, the admin key, the members and the erasures of `old` to the tenant's next stream.
 * `signer` has the keys of the old stream. Calling it again does no harm.
 */
export async function succeed(signer: Owner, old: StreamState, to: StreamAdmin, handover: Handover): Promise<void> {
  const { purpose, isCopiedById, isSourceOpen } = handover;
  if (purpose === "migration") await migrateSettings(signer, old, to.owner, true);
  else await copySettings(old, to.owner);
  if (isSourceOpen) await inheritAdminKey(signer, to.owner);
  const redirection = await signRedirection(signer, old, to, isCopiedById);
  const { encrypted } = (await to.owner.read()).stream;
  const inherit = (state: StreamState): void => {
    for (const { user, isRemoved, readmissions } of old.members) {
      if (isRemoved) markRemoved(state, user);
      const member = memberOf(state, user);
      if (readmissions) member.readmissions ??= readmissions;
    }
    if (old.isListOnly) state.isListOnly = true;
    if (old.indexedMembers !== undefined && old.name === state.name) state.indexedMembers ??= 0;
    // Clients may have stored positions since an earlier call.
    const isRepeat = state.redirection?.predecessors.at(-1)?.streamId === signer.streamId;
    state.redirection = isRepeat ? { ...redirection, ranks: state.redirection?.ranks ?? {} } : redirection;
    delete state.hasStoredLinks;
    if (encrypted && !isRepeat) endCopy(state, old);
  };
  // The new generation shows on the chain that the stream has state, so a loss of that state is noticed.
  await to.state.exclusive((change) => revoke(to.owner, change, inherit, { keepsKey: true }));
  // Such a device must read every record after the handover, however late it returns.
  if (encrypted && hasDevicesWithoutHistory(old)) await leaveCopyKey(to.owner);
  await storeRedirection(to.owner);
  await storeNote(to.owner);
  await inheritErasures(old, to.owner, isCopiedById);
  const state = await to.state.change((stored) => {
    stored.life = stopAwaiting(stored.life);
    delete stored.incoming;
    return stored;
  });
  await to.owner.directory.indexMembers(to.state, state);
}

/** A recovery's successor has no settings of its own. */
async function copySettings(old: StreamState, to: Owner): Promise<void> {
  const { name, config = {}, declared, overridden, isUpgraded } = old;
  const { config: own } = await to.state.load();
  const changes = pick(config, (field, value) => value !== own?.[field]);
  if (Object.keys(changes).length > 0) await configure(to, changes);
  await to.state.change((state) => {
    Object.assign(state, { name, declared, overridden, isUpgraded, creations: undefined });
  });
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
