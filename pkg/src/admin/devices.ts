/**
 * Which data keys a member's device gets. These functions change the state that they are given, and store nothing.
 *
 * A device of the access endpoint gets each key in an answer, so only after `authorize` has admitted it again.
 * A member key is public and two users of a browser share one, so every entry belongs to one member.
 */
import type { Device, StoredMember, StreamState } from "./state.js";

/** An older device is added again when it next asks for access. */
const MAX_DEVICES = 16;

/** The member keys that a rotation encrypts the new data key to. */
export function enrolledKeys({ members }: StreamState): string[] {
  return members.flatMap(({ memberKeys, devices }) => memberKeys.filter((key) => !devices || devices[key]?.isEnrolled));
}

export function enrolDevice(member: StoredMember, memberKey: string): void {
  member.devices ??= Object.fromEntries(member.memberKeys.map((key) => [key, { isEnrolled: true }]));
  addDevice(member, memberKey, { isEnrolled: true });
}

/** The entry of a device that the endpoint can answer without a write, or null. */
export function admittedDevice(member: StoredMember | undefined, memberKey: string, history: boolean): Device | null {
  const device = member?.devices && member.memberKeys.includes(memberKey) ? (member.devices[memberKey] ?? {}) : null;
  return history || device?.firstKey !== undefined ? device : null;
}

/** `firstKey` is the active key generation, unless the device gets the history. */
export function admitDevice(
  state: StreamState,
  member: StoredMember,
  memberKey: string,
  firstKey: number | null,
): void {
  const isKnown = member.memberKeys.includes(memberKey);
  // The endpoint serves this member, so the devices that an earlier release has stored need no envelopes.
  member.devices ??= {};
  if (firstKey === null) {
    addDevice(member, memberKey, {});
    return;
  }
  const stored = isKnown ? (member.devices[memberKey]?.firstKey ?? state.firstKeys?.[memberKey]) : firstKey;
  addDevice(member, memberKey, stored === undefined ? { firstKey, hasEarlierKeys: true } : { firstKey: stored });
}

function addDevice(member: StoredMember, memberKey: string, fields: Device): void {
  const isKnown = member.memberKeys.includes(memberKey);
  if (!isKnown) member.memberKeys = [...member.memberKeys, memberKey].slice(-MAX_DEVICES);
  const devices = { ...member.devices, [memberKey]: { ...(isKnown && member.devices?.[memberKey]), ...fields } };
  const isKept = ([key, device]: [string, Device]): boolean =>
    member.memberKeys.includes(key) && Object.keys(device).length > 0;
  member.devices = Object.fromEntries(Object.entries(devices).filter(isKept));
}
