/** The body of `Remuda.access`. */
import { bytesToHex } from "../../common/hex.js";
import type { TypedEventTarget } from "../../common/typed-event-target.js";
import type { Remuda } from "./remuda.js";

/** In the order of their bits in a grant. */
const VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"] as const;

/** A client's user, and the rights of the grant that it uses. The provider enforces them. */
export interface Rights {
  /** The `user` option of `connect`, or else the user that the access endpoint named. */
  readonly user: string;
  /** `admin` with `GROUP_ADMIN`, otherwise `editor` with `APPEND`, otherwise `viewer`. Null while the client is halted, as after a removal. */
  readonly role: "viewer" | "editor" | "admin" | null;
  readonly verbs: readonly (typeof VERBS)[number][];
  /** The ids of the lanes that the verbs apply to. `Remuda.lane` gives the id of a name. */
  readonly lanes: readonly string[] | "all";
  readonly closeLanes: boolean;
  /** Whether the user may erase their own messages. With the role `admin`, it is any message. */
  readonly mayErase: boolean;
}

/** The current rights. It emits `change` after they have changed, in every tab. A renewal with the same rights emits nothing. */
export interface Access extends Rights, TypedEventTarget<{ change: CustomEvent<Rights> }> {}

/** Offsets in `StreamGrantV1`. */
const NONCE_AT = 81;
const MEMBER_KEY_AT = 146;
const MEMBER_KEY_BYTES = 33;
const [ANY_LANE, ONE_LANE] = [1, 2];
const ANY_GROUP = 1;
/** Starts a nonce whose next byte holds Remuda's flags. Bit 0 forbids closing lanes. */
const NONCE_PREFIX = "72656d75646101";

const opened = new WeakMap<Remuda, Access>();

export function openAccess(remuda: Remuda): Access {
  const known = opened.get(remuda);
  if (known) return known;
  const { session } = remuda;
  const inForce = (): Uint8Array | null => (remuda.status.halted || remuda.isRefused ? null : session.grant);
  let grant = inForce();
  let rights = rightsOf(session.user, grant);
  const access = Object.assign(new EventTarget(), rights) as Access;
  const update = (): void => {
    if (grant === inForce()) return;
    grant = inForce();
    const next = rightsOf(session.user, grant);
    if (JSON.stringify(next) === JSON.stringify(rights)) return;
    rights = next;
    Object.assign(access, rights).dispatchEvent(new CustomEvent("change", { detail: rights }));
  };
  for (const type of ["grant", "status"]) remuda.addEventListener(type, update);
  opened.set(remuda, access);
  return access;
}

/** The worker has decoded the grant already, so it is canonical. */
export function rightsOf(user: string, given: Uint8Array | null): Rights {
  if (!given) return { user, role: null, verbs: [], lanes: [], closeLanes: false, mayErase: false };
  const { verbs, lanes, closeLanes, mayErase } = scopeOf(given);
  const role = verbs.includes("GROUP_ADMIN") ? "admin" : verbs.includes("APPEND") ? "editor" : "viewer";
  return { user, role, verbs, lanes, closeLanes, mayErase };
}

/** Whether the grant `before` allows anything that `after` does not. Their limits do not count. */
export function hasLostRights(before: Uint8Array, after: Uint8Array): boolean {
  const [old, now] = [scopeOf(before), scopeOf(after)];
  const kept = new Set(now.lanes);
  return (
    old.verbs.some((verb) => !now.verbs.includes(verb)) ||
    (old.closeLanes && !now.closeLanes) ||
    (old.readOldEdits && !now.readOldEdits) ||
    (now.group !== "all" && now.group !== old.group) ||
    (now.lanes !== "all" && (old.lanes === "all" || old.lanes.some((lane) => !kept.has(lane))))
  );
}

function scopeOf(
  given: Uint8Array,
): Pick<Rights, "verbs" | "lanes" | "closeLanes" | "mayErase"> & { group: string; readOldEdits: boolean } {
  const grant = new Uint8Array(given);
  const view = new DataView(grant.buffer);
  const hex = (at: number, length: number): string => bytesToHex(grant.subarray(at, at + length));
  const verbsAt = MEMBER_KEY_AT + 1 + (grant[MEMBER_KEY_AT] ? MEMBER_KEY_BYTES : 0);
  const verbs = VERBS.filter((_, bit) => view.getUint16(verbsAt) & (1 << bit));
  const scope = grant[verbsAt + 2];
  const [length, lanesAt] = scope === ONE_LANE ? [1, verbsAt + 3] : [view.getUint32(verbsAt + 3), verbsAt + 7];
  const flags = flagsOf(grant);
  const groupAt = scope === ANY_LANE ? verbsAt + 3 : lanesAt + 32 * length;
  return {
    verbs,
    group: grant[groupAt] === ANY_GROUP ? "all" : hex(groupAt + 1, 32),
    lanes: scope === ANY_LANE ? "all" : Array.from({ length }, (_, index) => hex(lanesAt + 32 * index, 32)),
    closeLanes: verbs.includes("LANE_ADMIN") && !(flags & 1),
    readOldEdits: (flags & 16) > 0,
    mayErase: (flags & 32) > 0,
  };
}

function flagsOf(grant: Uint8Array): number {
  const hasFlags = bytesToHex(grant.subarray(NONCE_AT, NONCE_AT + 7)) === NONCE_PREFIX;
  return hasFlags ? (grant[NONCE_AT + 7] ?? 0) : 0;
}

/** @internal Whether a client on the owner's server holds the grant. Such a client signs as the owner. */
export function isOfOwner(grant: Uint8Array): boolean {
  return (flagsOf(new Uint8Array(grant)) & 6) > 0;
}
