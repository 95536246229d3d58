/**
 * Converts one entry of the owner's state from version 1, which releases up to 0.7.0 wrote.
 * A store cannot list its keys, so every read of such an entry comes here. `migration.ts` rewrites those that it can find.
 */
import {
  ACTIVE,
  awaitTenant,
  type Life,
  type Migration,
  markClosed,
  markTenantDeleted,
  recordCopy,
  replaceBy,
} from "./life-cycle.js";
import type { AuthorsState, Device, StoredMember, StreamState } from "./state.js";

interface LifeFields {
  awaits?: string | undefined;
  migration?: Migration | undefined;
  successor?: string | undefined;
  isClosed?: true | undefined;
  isDeleted?: true | undefined;
}

export interface Version1 extends Omit<StreamState, "version" | "life">, LifeFields {
  version: 1;
  authors?: AuthorsState & { isUpgraded?: true };
  /** By member key: the `firstKey` of a device of release 0.4.0. */
  firstKeys?: Record<string, number>;
  /** The summary of a stream set had it once the members of release 0.4.0 were indexed. */
  isIndexed?: true;
  /** The provider had closed the deleted lanes. They still need their erasure orders. */
  appliedDeletions?: number;
}

/** Keeps unknown fields. It changes parts of `entry`. */
export function fromVersion1(entry: Version1): StreamState {
  const {
    awaits,
    migration,
    successor,
    isClosed,
    isDeleted,
    firstKeys = {},
    isIndexed,
    appliedDeletions,
    ...rest
  } = entry;
  for (const member of rest.members) describeDevices(member, firstKeys);
  delete rest.authors?.isUpgraded;
  return { ...rest, version: 2, life: lifeOf({ awaits, migration, successor, isClosed, isDeleted }) };
}

function lifeOf({ awaits, migration, successor, isClosed, isDeleted }: LifeFields): Life {
  let life: Life = ACTIVE;
  if (awaits) life = awaitTenant(life, awaits);
  if (migration) life = recordCopy(life, migration);
  if (successor) life = replaceBy(life, successor);
  if (isClosed) life = markClosed(life);
  if (isDeleted) life = markTenantDeleted(life);
  return life;
}

/** Release 0.4.0 stored no `devices`, and enrolled every device. */
function describeDevices(member: StoredMember, firstKeys: Record<string, number>): void {
  const isDescribed = member.devices !== undefined;
  for (const key of member.memberKeys) {
    const device: Device = isDescribed ? { ...member.devices?.[key] } : { isEnrolled: true, isPresumed: true };
    const firstKey = device.firstKey ?? firstKeys[key];
    if (firstKey !== undefined) device.firstKey = firstKey;
    if (Object.keys(device).length > 0) member.devices = { ...member.devices, [key]: device };
  }
}
