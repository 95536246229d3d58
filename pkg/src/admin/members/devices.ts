/**
 * Which data keys a member's device gets. These functions change the state that they are given, and store nothing.
 *
 * A device of the access endpoint gets each key only after `authorize` has admitted it again.
 * A member key is public and two users of a browser share one, so every entry belongs to one member.
 */
import type { Device, StoredMember, StreamState } from "../state/state.js";

/** An older device is added again when it next asks for access. */
const MAX_DEVICES = 16;

/** The member keys that a rotation encrypts the new data key to. */
export function enrolledKeys({ members }: StreamState): string[] {
  return members.flatMap(({ memberKeys, devices }) => memberKeys.filter((key) => devices?.[key]?.isEnrolled));
}

export function enrolDevice(member: StoredMember, memberKey: string): void {
  for (const device of Object.values(member.devices ?? {})) delete device.isPresumed;
  addDevice(member, memberKey, { isEnrolled: true });
}

/** The entry of a device that the endpoint can answer without a write, or null. */
export function admittedDevice(member: StoredMember | undefined, memberKey: string, history: boolean): Device | null {
  const device = member?.memberKeys.includes(memberKey) ? (member.devices?.[memberKey] ?? {}) : null;
  if (device?.isPresumed) return null;
  return history || device?.firstKey !== undefined ? device : null;
}

/** Stores a device that the endpoint admits while `generation` is the active key generation. */
export function admitDevice(
  member: StoredMember,
  memberKey: string,
  generation: number,
  { history, envelopes }: { history: boolean; envelopes: boolean },
): void {
  const isKnown = member.memberKeys.includes(memberKey);
  const served: Device = generation > 0 ? { lastEnvelope: generation } : {};
  // The endpoint serves this member, so its other devices must be admitted again too.
  for (const device of Object.values(member.devices ?? {})) {
    if (!device.isPresumed) continue;
    delete device.isPresumed;
    delete device.isEnrolled;
    Object.assign(device, served);
  }
  const firstKey = isKnown ? member.devices?.[memberKey]?.firstKey : generation;
  addDevice(member, memberKey, {
    ...(!isKnown && envelopes && served),
    ...(!history && (firstKey === undefined ? { firstKey: generation, hasEarlierKeys: true } : { firstKey })),
  });
}

/** Whether the endpoint has admitted a device with `history: false`. It also counts those that a stale state has dropped. */
export function hasDevicesWithoutHistory({ members }: StreamState): boolean {
  return members.some(({ devices = {} }) => Object.values(devices).some(({ firstKey }) => firstKey !== undefined));
}

/** Each of them then counts as a new device. An enrolled one still gets every key on the key stream. */
export function forgetDevicesWithoutHistory({ members }: StreamState): void {
  for (const member of members) {
    for (const [memberKey, device] of Object.entries(member.devices ?? {})) {
      if (device.firstKey === undefined) continue;
      delete device.firstKey;
      if (device.isEnrolled) continue;
      delete member.devices?.[memberKey];
      member.memberKeys = member.memberKeys.filter((key) => key !== memberKey);
    }
  }
}

/** Passes on the devices that may have the key of a copy. `source` is the same user in the stream that was copied. */
export function inheritDevices(member: StoredMember, source: StoredMember): void {
  if (member.isRemoved) return;
  const formerKeys: string[] = [];
  for (const memberKey of source.memberKeys) {
    const { firstKey, isEnrolled } = source.devices?.[memberKey] ?? {};
    if (firstKey !== undefined && firstKey > 0) continue;
    if (firstKey === 0) addDevice(member, memberKey, { firstKey });
    if (isEnrolled) formerKeys.push(memberKey);
  }
  if (formerKeys.length > 0) member.formerKeys = formerKeys;
}

/** Whether a rotation has left out this stored device. */
export function lacksEnvelope({ members }: StreamState, memberKey: string, generation: number): boolean {
  return members.some(({ memberKeys, devices }) => {
    if (!memberKeys.includes(memberKey)) return false;
    const { isEnrolled, lastEnvelope = 0 } = devices?.[memberKey] ?? {};
    return !isEnrolled && lastEnvelope < generation;
  });
}

export function noteEnvelope({ members }: StreamState, memberKey: string, generation: number): void {
  for (const member of members)
    if (member.memberKeys.includes(memberKey)) addDevice(member, memberKey, { lastEnvelope: generation });
}

function addDevice(member: StoredMember, memberKey: string, fields: Device): void {
  const isKnown = member.memberKeys.includes(memberKey);
  if (!isKnown) member.memberKeys = [...member.memberKeys, memberKey].slice(-MAX_DEVICES);
  const devices = { ...member.devices, [memberKey]: { ...(isKnown && member.devices?.[memberKey]), ...fields } };
  const isKept = ([key, device]: [string, Device]): boolean =>
    member.memberKeys.includes(key) && Object.keys(device).length > 0;
  member.devices = Object.fromEntries(Object.entries(devices).filter(isKept));
}
