/**
 * Keeps the data key of a copy from devices without history.
 *
 * A copy encrypts records of every age under the target's active key. Such a device therefore starts at a later key,
 * unless it had every key of the source (`spec/MECHANISMS.md`, "The key of a copy").
 */
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { publishKeys } from "../owner/key-batches.js";
import type { Owner } from "../owner/owner.js";
import { isClosed, requireCurrent } from "../state/generation.js";
import { migrationOf } from "../state/life-cycle.js";
import { memberOf } from "../state/members.js";
import { type Change, isBlank, type StreamState } from "../state/state.js";
import { forgetDevicesWithoutHistory, hasDevicesWithoutHistory, inheritDevices } from "./devices.js";
import { revoke, settle } from "./revocation.js";

/** Whether the stream's active key may open copied records. */
export function isCopyKey(state: StreamState, { encrypted, encryptionGeneration }: StreamRecord): boolean {
  const hasCopy = Boolean(state.redirection ?? state.incoming ?? state.copiedFrom);
  return encrypted && hasCopy && encryptionGeneration < (state.firstKeyAfterCopy ?? Infinity);
}

/** Marks the target of a migration, and replaces a key that it has given to a device without history. */
export function beginCopy(target: Owner, sourceId: string): Promise<void> {
  return target.state.exclusive(async (change) => {
    const mustRotate = await change((state) => {
      state.incoming = sourceId;
      delete state.firstKeyAfterCopy;
      return hasDevicesWithoutHistory(state);
    });
    if (mustRotate) await revoke(target, change, forgetDevicesWithoutHistory);
    else await settle(target, change);
  });
}

/** Records in the target's `state` that the copy of `source` is complete, and which devices may have its key. */
export function endCopy(state: StreamState, source: StreamState): void {
  state.firstKeyAfterCopy = state.published + 1;
  for (const member of source.members) inheritDevices(memberOf(state, member.user), member);
}

/** Rotates the data key if it may open copied records. Throws `admin/migrating` during the copy. */
export function leaveCopyKey(owner: Owner): Promise<void> {
  return owner.state.exclusive(async (change) => {
    await settle(owner, change);
    const { stream } = await owner.read();
    const state = await markEnd(owner, change);
    if (!isCopyKey(state, stream)) return;
    requireCurrent(state, stream);
    if (isClosed(stream)) throw adminError("admin/stream-closed", owner.streamId);
    // A revocation that this server cannot finish would lock every member out.
    if (!owner.chain.maySubmit)
      throw adminError(
        "admin/operator-token",
        "a device with `history: false` needs a new data key after a recovery or migration; run `remuda stream revoke`",
      );
    // The key stream takes no batch for an earlier key, so `addMember` could not give this one later.
    const recipients = state.members.flatMap(({ formerKeys = [] }) => formerKeys);
    if (recipients.length > 0) await publishKeys(owner, stream.encryptionGeneration, [...new Set(recipients)]);
    await revoke(owner, change, (latest) => {
      for (const member of latest.members) delete member.formerKeys;
    });
  });
}

/** A cancelled migration, a lost state and release 0.7.0 leave the end of a copy unrecorded. Any key so far may open it. */
async function markEnd(owner: Owner, change: Change): Promise<StreamState> {
  const seen = await owner.state.load();
  if (seen.firstKeyAfterCopy !== undefined) return seen;
  if (await mayBeCopying(owner, seen)) throw adminError("admin/migrating");
  return change((state) => {
    state.firstKeyAfterCopy ??= state.published + 1;
    return state;
  });
}

async function mayBeCopying(owner: Owner, { incoming, copiedFrom, redirection }: StreamState): Promise<boolean> {
  const sourceId = incoming ?? (redirection ? undefined : copiedFrom);
  if (!sourceId) return false;
  const source = await owner.directory.stream(sourceId).load();
  const migration = migrationOf(source.life);
  // The source may have its state in another store.
  return isBlank(source) || (migration?.target === owner.streamId && migration.step === "copy");
}
