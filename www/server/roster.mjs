/** The stored list of people, devices, links and spaces. Tokens and codes are stored only as hashes. */
import { createHash } from "node:crypto";

/**
 * @typedef {import("../wiki/service.js").Role} Role
 *
 * @typedef {object} Account A person's identity at an OpenID Connect provider.
 * @property {string} issuer
 * @property {string} subject
 * @property {string | null} email Null unless the issuer has verified it.
 *
 * @typedef {object} Person
 * @property {string} id The id of the person's first device.
 * @property {string} name
 * @property {Role} role
 * @property {number} addedAtMs
 * @property {number | null} removedAtMs
 * @property {number} changedAtMs The last change of `role` or `removedAtMs`, or zero.
 * @property {Account} [account]
 * @property {number} [confirmedAtMs] When the issuer last confirmed the account.
 * @property {number} [refusedAtMs] When the issuer last refused the account's refresh token. It stays until a token is accepted.
 * @property {{ hash: string, madeBy: string }} [recovery] The recovery code, and the device that made it.
 *
 * @typedef {object} Device One browser. Each is a user of the stream, so it can be revoked alone.
 * @property {string} id Its first holder key.
 * @property {string} person
 * @property {string} tokenHash
 * @property {string} hpkeKey
 * @property {string} label
 * @property {import("../wiki/service.js").Origin} origin
 * @property {number} addedAtMs
 * @property {number} signedInAtMs
 * @property {number} seenAtMs
 * @property {number | null} revokedAtMs
 *
 * @typedef {object} Link An invite has a `role`. A device link has a `person`.
 * @property {number} expiresAtMs
 * @property {Role} [role]
 * @property {string} [person]
 * @property {string} [madeBy] A device. The server's command has none.
 * @property {number} [signedInAtMs] Of the maker's session, which a person's own link must not extend.
 *
 * @typedef {object} Pending What the stream does not enforce yet.
 * @property {number} revision
 * @property {string[]} admit Devices to add.
 * @property {boolean} voidsGrants
 * @property {number} generation The lowest key generation that the stream may stay at.
 *
 * @typedef {object} Seat A person's place in a space.
 * @property {Role | null} role Null once they have left.
 * @property {number} changedAtMs
 * @property {number} [joinedAtMs] Release 0.8.0 stored none.
 *
 * @typedef {object} Space A private space, which has a stream of its own.
 * @property {string} id
 * @property {string} name
 * @property {number} [renamedAtMs]
 * @property {Record<string, Seat>} seats By person.
 * @property {Pending} [pending]
 * @property {{ streamId: string, generation: number }} [key]
 * @property {string[]} [sharedArrivals] The lanes of the shared pages that have moved in, and have not moved out.
 * @property {string | undefined} [forgottenStream] Its stream before a restore from a backup that lacked the space.
 *
 * @typedef {object} Share A guest link. An ended one stays, so that a restore cannot bring it back.
 * @property {string} id
 * @property {string} space
 * @property {string} page
 * @property {string} person Its maker.
 * @property {string} madeBy The maker's device.
 * @property {number | null} expiresAtMs
 * @property {boolean} [isEnded]
 * @property {boolean} [isHeld] The wiki was restored, and may have forgotten a revocation.
 * @property {number} [moves] How often the link has followed its page to another space.
 * @property {boolean} [hasStream]
 *
 * @typedef {object} Move An unfinished move of a page between two spaces.
 * @property {string} id
 * @property {string} person
 * @property {string} from
 * @property {string} to
 * @property {string} page
 * @property {string[]} [shares] The guest links that follow their pages. By default, only those of `page` do. The others end.
 * @property {string} [error] Why the last attempt failed.
 * @property {boolean} [isStopped] Whether only the pages that the target lists are still to be finished.
 *
 * @typedef {object} Roster
 * @property {2} version
 * @property {Space[]} [spaces]
 * @property {Share[]} [shares]
 * @property {Move[]} [moves]
 * @property {import("./deletions.mjs").Deletion[]} [deletions]
 * @property {import("./deletions.mjs").DeletedSpace[]} [deletedSpaces]
 * @property {Record<string, import("./trees.js").TreeState>} [trees] By stream.
 * @property {import("remuda/admin").ConfigChanges} [storage] The retention and budget of every space.
 * @property {Person[]} people
 * @property {Device[]} devices Revoked ones stay, because their edits name them.
 * @property {Record<string, Link>} links
 * @property {Pending} [pending]
 * @property {{ streamId: string, generation: number }} [key] The stream's data key after the last enforced change.
 */

export const ROSTER_KEY = "team";

/** @type {(secret: string) => string} */
export const hash = (secret) => createHash("sha256").update(secret).digest("hex");

/** @param {string | null} text */
function parseRoster(text) {
  try {
    return JSON.parse(text ?? "null");
  } catch (cause) {
    throw new Error(
      "team.json is damaged. Move it out of --data. Then run --restore, with --remove for each member who has left since the backup.",
      { cause },
    );
  }
}

/** @type {(state: Pick<import("./state.mjs").State, "get">) => Roster} */
export function readRoster(state) {
  const stored = parseRoster(state.get(ROSTER_KEY)) ?? { version: 2, people: [], devices: [], links: {} };
  if (stored.version === 1) return fromVersion1(stored);
  if (stored.version === 2) return stored;
  throw new Error(`team.json has version ${stored.version}. Run the release of the wiki that wrote it.`);
}

/**
 * Stores nothing if `change` throws. It is synchronous, so two requests cannot use one link.
 * @type {<T>(state: import("./state.mjs").State, change: (roster: Roster) => T) => T}
 */
export function updateRoster(state, change) {
  const roster = readRoster(state);
  const before = JSON.stringify(roster);
  const result = change(roster);
  if (JSON.stringify(roster) !== before) state.set(ROSTER_KEY, JSON.stringify(roster));
  return result;
}

/** @type {(scope: Roster | Space) => Pending} Notes that the scope's stream must follow a change, and returns the note. */
export function markPending(scope) {
  scope.pending ??= { revision: 0, admit: [], voidsGrants: false, generation: 0 };
  scope.pending.revision++;
  return scope.pending;
}

/** @type {(roster: Roster, device: Device) => Person} */
export const personOf = ({ people }, device) => /** @type {Person} */ (people.find(({ id }) => id === device.person));

/** @type {(roster: Roster, device: Device) => boolean} */
export const hasAccess = (roster, device) =>
  device.revokedAtMs === null && personOf(roster, device).removedAtMs === null;

/**
 * The later decision about each person and device. A roster without a person of the backup is another wiki's, and adds nobody.
 * @type {(surviving: Roster, backup: Roster) => Roster}
 */
export function joinRosters(surviving, backup) {
  if (backup.people.length === 0) return surviving;
  if (!surviving.people.some(({ id }) => backup.people.some((it) => it.id === id))) return backup;
  // Names and accounts have no time of their own.
  const usedAtMs = (/** @type {Roster} */ { devices }) => Math.max(0, ...devices.map(({ seenAtMs }) => seenAtMs));
  const [earlier, later] = usedAtMs(surviving) >= usedAtMs(backup) ? [backup, surviving] : [surviving, backup];
  return {
    ...later,
    spaces: joinSpaces(earlier.spaces ?? [], later.spaces ?? []),
    shares: latestOf([...(earlier.shares ?? []), ...(later.shares ?? [])], ({ isEnded }) => (isEnded ? 1 : 0)),
    // A move that the backup has caught halfway is unfinished again.
    moves: latestOf([...(backup.moves ?? []), ...(surviving.moves ?? [])], () => 0),
    people: latestOf([...earlier.people, ...later.people], ({ changedAtMs }) => changedAtMs),
    devices: latestOf([...earlier.devices, ...later.devices], ({ addedAtMs, revokedAtMs }) => revokedAtMs ?? addedAtMs),
  };
}

/** @type {(earlier: Space[], later: Space[]) => Space[]} */
function joinSpaces(earlier, later) {
  const all = [...earlier, ...later];
  return latestOf(all, () => 0).map((space) => {
    const seats = all.filter(({ id }) => id === space.id).flatMap((it) => Object.entries(it.seats));
    seats.sort(([, left], [, right]) => left.changedAtMs - right.changedAtMs);
    return { ...space, seats: Object.fromEntries(seats) };
  });
}

/** @type {<T extends { id: string }>(items: T[], timeOf: (item: T) => number) => T[]} */
function latestOf(items, timeOf) {
  const latest = new Map();
  for (const item of items) if (timeOf(item) >= timeOf(latest.get(item.id) ?? item)) latest.set(item.id, item);
  return [...latest.values()];
}

/**
 * In release 0.2.0 a member was one browser. Each becomes a person with that device.
 * @param {{ members: Record<string, import("../wiki/service.js").Member>, invites: Record<string, { expiresAtMs: number, isOwner: boolean }> }} old
 * @returns {Roster}
 */
function fromVersion1({ members, invites }) {
  /** @type {Roster} */
  const roster = { version: 2, people: [], devices: [], links: {} };
  for (const [tokenHash, member] of Object.entries(members)) {
    const { holderKey: id, name, hpkeKey, addedAtMs, removedAtMs, isOwner } = member;
    const role = isOwner ? "owner" : "editor";
    const times = { addedAtMs, signedInAtMs: addedAtMs, seenAtMs: addedAtMs, revokedAtMs: null };
    roster.people.push({ id, name, role, addedAtMs, removedAtMs, changedAtMs: removedAtMs ?? 0 });
    roster.devices.push({ id, person: id, tokenHash, hpkeKey, label: "Browser", origin: "invite", ...times });
  }
  for (const [key, { expiresAtMs, isOwner }] of Object.entries(invites))
    roster.links[key] = { expiresAtMs, role: isOwner ? "owner" : "editor" };
  return roster;
}
