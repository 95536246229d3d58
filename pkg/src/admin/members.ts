/** Membership changes (§9.4). Each intent is saved before the provider sees it, so a crash never readmits anybody. */
import { invalid } from "../common/arguments.js";
import { adminError } from "./error.js";
import type { Owner } from "./owner.js";
import type { Member, Save, StreamState } from "./state.js";
import type { BrokerState, StreamRecord } from "./types.js";

/** An older device is added again when it next asks for access. */
const MAX_DEVICES = 16;

/** Finds or adds a member, without saving. */
export function memberOf(state: StreamState, user: string): Member {
  if (typeof user !== "string" || !user || user.length > 256)
    throw invalid("user", "a string of 1 to 256 characters", user);
  const member = state.members.find((it) => it.user === user) ?? { user, memberKeys: [], isRemoved: false };
  if (!state.members.includes(member)) state.members.push(member);
  return member;
}

/** Gives a device the active data key. Returns whether the device was new. */
export async function addDevice(
  owner: Owner,
  stream: StreamRecord,
  member: Member,
  memberKey: string,
): Promise<boolean> {
  if (!stream.encrypted || member.memberKeys.includes(memberKey)) return false;
  await owner.chain.platform.use((wasm) => wasm.checkMemberKey(memberKey));
  await owner.publishKeys(stream.encryptionGeneration, [memberKey]);
  member.memberKeys = [...member.memberKeys, memberKey].slice(-MAX_DEVICES);
  return true;
}

/** Voids every grant, and replaces every data key that has been given out. */
export async function revoke(owner: Owner, state: StreamState, save: Save): Promise<void> {
  const { stream } = await owner.read();
  // An interrupted rotation may have published the next key already.
  const key = Math.max(Number(stream.encryptionGeneration), state.published);
  state.revoked = { key, authorization: Number(stream.authorizationGeneration) };
  await save();
  await settle(owner, state, save);
}

/** Finishes an interrupted revocation, and returns the stream as it then is. */
export async function settle(owner: Owner, state: StreamState, save: Save): Promise<BrokerState> {
  let current = await owner.read();
  while (state.revoked) {
    const { streamId, encrypted, encryptionGeneration, authorizationGeneration } = current.stream;
    if (encrypted && encryptionGeneration <= state.revoked.key) {
      state.published = Number(encryptionGeneration) + 1;
      await save();
      const receipt = await owner.publishKeys(
        encryptionGeneration + 1n,
        state.members.flatMap(({ memberKeys }) => memberKeys),
      );
      await owner.submit({ type: "ActivateKeyGeneration", receipt, bumpAuthorizationGeneration: true });
    } else if (authorizationGeneration <= state.revoked.authorization) {
      await owner.submit({ type: "UpdateStream", streamId, bumpAuthorizationGeneration: true });
    } else {
      delete state.revoked;
      await save();
      break;
    }
    current = await owner.read();
    if (current.stream.authorizationGeneration <= authorizationGeneration) throw adminError("admin/not-finalized");
  }
  return current;
}
