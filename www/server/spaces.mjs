/** Who may read, edit and manage each private space. These functions change the roster that they are given. */
import { randomBytes } from "node:crypto";
import { refusal } from "./refusal.mjs";
import { hasAccess, markPending } from "./roster.mjs";

/**
 * @import { Role, SpaceInfo } from "../wiki/service.js"
 * @import { Device, Person, Roster, Space } from "./roster.mjs"
 */

/** The id of the space of all members. It is also the name of its stream. */
export const HOME = "wiki";
/** @type {readonly Role[]} Strongest first. */
export const ROLES = ["owner", "editor", "reader"];
/** An outsider does not learn whether a space exists. */
const NO_SPACE = "You are not a member of this space. Ask one of its owners to add you.";

/** @type {() => string} */
export const newId = () => randomBytes(16).toString("hex");

/** @type {(space: string) => string} */
export const streamNameOf = (space) => (space === HOME ? HOME : `space-${space}`);

/** @type {(roster: Roster, id: string) => Space} */
export function spaceOf({ spaces = [] }, id) {
  const space = spaces.find((it) => it.id === id);
  if (!space) throw refusal(403, NO_SPACE);
  return space;
}

/** @type {(roster: Roster, space: string, person: string) => Role | null} A reader of the wiki only reads in every space. */
export function roleIn({ people, spaces = [] }, space, person) {
  const member = people.find(({ id }) => id === person);
  if (!member || member.removedAtMs !== null) return null;
  if (space === HOME) return member.role;
  const role = spaces.find(({ id }) => id === space)?.seats[person]?.role ?? null;
  return role && member.role === "reader" ? "reader" : role;
}

/** @type {(roster: Roster, space: string, person: string) => boolean} */
export const mayEdit = (roster, space, person) => (roleIn(roster, space, person) ?? "reader") !== "reader";

/** @type {(roster: Roster, space: string, device: Device) => boolean} */
export const admits = (roster, space, device) =>
  hasAccess(roster, device) && roleIn(roster, space, device.person) !== null;

/** @type {(roster: Roster, space: string) => string[]} */
export const admittedDevices = (roster, space) =>
  roster.devices.filter((device) => admits(roster, space, device)).map(({ id }) => id);

/** @type {(roster: Roster, space: string, person: string) => Role} */
export function requireRole(roster, space, person) {
  const role = roleIn(roster, space, person);
  if (!role) throw refusal(403, NO_SPACE);
  return role;
}

/** @type {(roster: Roster, space: string, person: string) => void} */
export function requireEditor(roster, space, person) {
  if (requireRole(roster, space, person) === "reader")
    throw refusal(403, "You may only read this space. Ask an owner to make you an editor.");
}

/** @type {(roster: Roster, space: Space) => Record<string, Role>} */
export function membersOf(roster, { id, seats }) {
  const roles = Object.keys(seats).map((person) => [person, roleIn(roster, id, person)]);
  return Object.fromEntries(roles.filter(([, role]) => role));
}

/**
 * A space whose owners have all left is managed by its editors, or else by its readers.
 * @type {(members: Record<string, Role>, person: string) => boolean}
 */
export const mayManage = (members, person) =>
  members[person] === ROLES.find((it) => Object.values(members).includes(it));

/** @type {(roster: Roster, person: string) => Space[]} */
export const spacesOf = ({ spaces = [] }, person) => spaces.filter(({ seats }) => seats[person]?.role);

/** @type {(name: string) => string} Names that look alike count as one. */
const folded = (name) =>
  name
    .normalize("NFKC")
    .replace(/[\s\p{Cf}]/gu, "")
    .toLowerCase();

/** @type {(space: Space, person: string) => number} Since when the person knows the space by its name. */
function knownSince({ seats, renamedAtMs = 0 }, person) {
  const seat = seats[person];
  return Math.max(seat?.joinedAtMs ?? seat?.changedAtMs ?? 0, renamedAtMs);
}

/**
 * A member can get two spaces of one name, from teammates who do not know of both.
 * The space that the member knew first by that name keeps it, and the other gets a number.
 * @type {(spaces: Space[], person: string, title: string) => Map<Space, string>}
 */
function distinctNames(spaces, person, title) {
  const stored = new Set(spaces.map(({ name }) => folded(name)));
  const taken = new Set([folded(title)]);
  const names = new Map();
  for (const space of [...spaces].sort((left, right) => knownSince(left, person) - knownSince(right, person))) {
    let { name } = space;
    const isTaken = () => taken.has(folded(name)) || (name !== space.name && stored.has(folded(name)));
    for (let number = 2; isTaken(); number++) name = `${space.name} (${number})`;
    taken.add(folded(name));
    names.set(space, name);
  }
  return names;
}

/** @type {(roster: Roster, person: string, title?: string) => SpaceInfo[]} `title` names the space of all members. */
export function describeSpaces(roster, person, title = "") {
  const spaces = spacesOf(roster, person);
  const names = distinctNames(spaces, person, title);
  return spaces.map((space) => {
    const name = names.get(space) ?? space.name;
    const members = membersOf(roster, space);
    const role = members[person] ?? null;
    return { id: space.id, name, role, members, mayManage: mayManage(members, person) };
  });
}

/**
 * Only the person's own spaces count, because a refusal would disclose the name of any other.
 * @type {(roster: Roster, person: string, title: string, wanted: { id?: string, name: string | undefined }) => void}
 */
export function requireFreeName(roster, person, title, { id, name }) {
  if (name === undefined) return;
  const others = [...spacesOf(roster, person), ...describeSpaces(roster, person, title)].filter((it) => it.id !== id);
  const taken = [title, ...others.map((it) => it.name)].find((it) => folded(it) === folded(name));
  if (taken !== undefined) throw refusal(409, `A space is already named “${taken}”. Choose a different name.`);
}

/** @type {(roster: Roster, space: Space, person: string, role: Role | null) => void} Null takes the person out. */
export function setSeat(roster, space, person, role) {
  const { role: before = null, changedAtMs = 0, joinedAtMs = changedAtMs } = space.seats[person] ?? {};
  if (role === before) return;
  const nowMs = Math.max(Date.now(), changedAtMs + 1);
  space.seats[person] = { role, changedAtMs: nowMs, joinedAtMs: before === null ? nowMs : joinedAtMs };
  const pending = markPending(space);
  if (before === null) pending.admit.push(...roster.devices.filter((it) => it.person === person).map(({ id }) => id));
  else pending.voidsGrants ||= role === null || role === "reader" || before === "reader";
}

/**
 * Only a space's own members can add a removed person again. A space without other members therefore keeps the seat.
 * @type {(roster: Roster, person: Person) => void}
 */
export function leaveSpaces(roster, { id }) {
  for (const space of spacesOf(roster, id))
    if (Object.keys(membersOf(roster, space)).length > 0) setSeat(roster, space, id, null);
}

/**
 * @typedef {{ name: string | undefined, members: Record<string, Role | null> }} SpaceChange Other members stay as they are.
 */

/** @type {(roster: Roster, creator: string, change: SpaceChange) => string} Returns the id. */
export function createSpace(roster, creator, { name, members }) {
  requireEditor(roster, HOME, creator);
  if (!name) throw refusal(400, "Give the space a name.");
  const space = { id: newId(), name, seats: {} };
  roster.spaces = [...(roster.spaces ?? []), space];
  setSeats(roster, space, { ...members, [creator]: "owner" });
  return space.id;
}

/** @type {(roster: Roster, id: string, caller: string, change: SpaceChange) => void} Any member may leave. */
export function changeSpace(roster, id, caller, { name, members }) {
  requireRole(roster, id, caller);
  const space = spaceOf(roster, id);
  const onlyLeaves = !name && Object.entries(members).every(([person, role]) => person === caller && role === null);
  if (!onlyLeaves && !mayManage(membersOf(roster, space), caller))
    throw refusal(403, "Only an owner of this space can change it.");
  if (name && folded(name) !== folded(space.name)) space.renamedAtMs = Date.now();
  space.name = name ?? space.name;
  setSeats(roster, space, members);
}

/** @type {(roster: Roster, space: Space, members: SpaceChange["members"]) => void} */
function setSeats(roster, space, members) {
  for (const [person, role] of Object.entries(members)) {
    if (role && !roleIn(roster, HOME, person))
      throw refusal(409, "One of these people is not a member of the wiki. Open the dialog again.");
    setSeat(roster, space, person, role);
  }
}
