/** Lets a first visit ask for access while its new keys are still on their way to the disk. */
import { RemudaError } from "../../common/error.js";
import { bytesToHex } from "../../common/hex.js";
import type { KeyOptions } from "../../common/profile.js";
import type { MemberKey } from "../../keys/agreement.js";
import { addHolderKey, generateHolderKey, type HolderKey, holderKey } from "../../keys/holder-key.js";
import { addMemberKey } from "../../keys/member-key.js";
import { isDurable, type StoreSession } from "../../keys/user-store.js";
import type { AccessOptions } from "../types.js";

/** These depend on the entry point. */
export interface MemberKeys {
  memberKey(name: string, options: KeyOptions): Promise<MemberKey>;
  generateMemberKey(): Promise<MemberKey>;
}

export interface DeviceKeys {
  holder: HolderKey;
  memberKey: MemberKey;
  /** The fields of an access request. */
  publicKeys: { holderKey: string; memberKey: string };
  /** No client may open before this has resolved. */
  stored: Promise<unknown>;
  /** Adds those that the browser has deleted. */
  storeAgain(session: StoreSession | undefined): Promise<unknown>;
}

/** `isUrgent` is asked late, because a document says only after `connect` has been called that it waits for its first text. */
export async function deviceKeys(
  api: MemberKeys,
  options: AccessOptions,
  isUrgent: () => unknown,
): Promise<DeviceKeys> {
  const { user = "default", profile } = options;
  const isStored = isDurable(options);
  const ofHolder = deviceKey<HolderKey>(
    (onAdded) => (isStored ? holderKey(user, { profile, onAdded }) : generateHolderKey()),
    isUrgent,
  );
  const ofMember = deviceKey<MemberKey>(
    (onAdded) => (isStored ? api.memberKey(user, { profile, onAdded }) : api.generateMemberKey()),
    isUrgent,
  );
  const stored = Promise.all([ofHolder.stored, ofMember.stored]);
  // A start that fails earlier reports its own error.
  void Promise.allSettled([stored]);
  const [holder, memberKey] = await Promise.all([ofHolder.early, ofMember.early]);
  const publicKeys = { holderKey: bytesToHex(holder.publicKey), memberKey: bytesToHex(memberKey.publicKey) };
  const storeAgain: DeviceKeys["storeAgain"] = (session) =>
    Promise.all([addHolderKey(user, holder, profile, session), addMemberKey(user, memberKey, profile, session)]);
  return { holder, memberKey, publicKeys, stored, storeAgain };
}

/**
 * `load` reads or makes a key. It calls `onAdded` when the database has taken a new one, so no other tab can add its own.
 * `early` resolves then. `stored` resolves after the commit and the test of the key, and the client must not open before.
 */
function deviceKey<Key extends { publicKey: Uint8Array }>(
  load: (onAdded: (key: Key) => void) => Promise<Key>,
  isUrgent: () => unknown,
): { early: Promise<Key>; stored: Promise<void> } {
  let use: (key: Key) => void;
  const loading = load((key) => isUrgent() && use(key));
  const early = Promise.race([loading, new Promise<Key>((resolve) => (use = resolve))]);
  const stored = Promise.all([early, loading]).then(([used, found]) => {
    if (`${used.publicKey}` !== `${found.publicKey}`)
      throw RemudaError.client("client/key-store", "another tab has replaced the new key");
  });
  return { early, stored };
}
