/** The roster's record of what owners have deleted. It stays, so that a restore cannot bring anything back. */
import { refusal } from "./refusal.mjs";
import { HOME, mayManage, membersOf, requireRole, roleIn, spaceOf } from "./spaces.mjs";

/**
 * @import { Forwardings } from "./copies.js"
 * @import { Roster } from "./roster.mjs"
 * @typedef {import("./delete-content.js").Item & { space: string, doneIn?: string }} Deletion `doneIn` is the stream that lacks the item.
 * @typedef {Pick<Roster, "deletions" | "deletedSpaces">} Deleted
 *
 * @typedef {object} DeletedSpace
 * @property {string} id
 * @property {string} [by] The person who deleted it. Releases through 0.8.0 did not store that.
 * @property {string[]} people Those who have ever had a seat in it.
 * @property {Forwardings | null} [forwardings] They lead to the pages that have left it. Null if only browsers have them.
 */

/** A browser sends its receipt with each request for access, so the receipt has only the latest deletions. */
const MAX_IN_RECEIPT = 500;
/** Each has about 800 bytes. */
const MAX_FORWARDINGS_IN_RECEIPT = 50;
/** Of earlier forwardings, a receipt has only the lane, in about 70 bytes. */
const MAX_LANES_IN_RECEIPT = 2_000;

/** @type {(deletion: Deletion) => string} */
export const keyOf = (deletion) => `${deletion.space} ${"page" in deletion ? deletion.page : deletion.hash}`;

/** @type {(by: string, deletions: Deletion[]) => Deletion[]} */
export const madeBy = (by, deletions) => deletions.map((deletion) => ({ ...deletion, by }));

/** @type {(space: DeletedSpace) => boolean} Whether a backup of it may have a page that was not deleted with it. */
export const mayNeedRescue = ({ forwardings = {} }) => forwardings === null || Object.keys(forwardings).length > 0;

/** @type {(roster: Roster, space: string, person: string) => void} */
export function requireOwner(roster, space, person) {
  const role = requireRole(roster, space, person);
  const isOwner = space === HOME ? role === "owner" : mayManage(membersOf(roster, spaceOf(roster, space)), person);
  if (!isOwner) throw refusal(403, "Only an owner can delete for good.");
}

/** @type {(roster: Roster, space: string) => void} */
export function requireNoMove({ moves = [] }, space) {
  if (moves.some(({ from, to }) => from === space || to === space))
    throw refusal(409, "A page is moving into or out of this space. Try again after the move.");
}

/** @type {(roster: Roster, id: string, person: string) => boolean} Throws a refusal. False if the space is deleted already. */
export function checkSpaceDeletion(roster, id, person) {
  if (id === HOME) throw refusal(400, "The space of all members cannot be deleted.");
  if (deletedFor(roster, person).deletedSpaces.some((it) => it.id === id)) return false;
  requireOwner(roster, id, person);
  requireNoMove(roster, id);
  return true;
}

/** @type {(roster: Roster, id: string, person: string, moved?: { originals: Deletion[], forwardings: Forwardings }) => void} */
export function deleteSpace(roster, id, person, { originals, forwardings } = { originals: [], forwardings: {} }) {
  if (!checkSpaceDeletion(roster, id, person)) return;
  const people = Object.keys(spaceOf(roster, id).seats);
  addDeleted(roster, {
    deletions: madeBy(person, originals),
    deletedSpaces: [{ id, by: person, people, forwardings }],
  });
}

/** @type {(roster: Roster, deleted: Deleted) => void} Also drops what the roster has of deleted spaces, and ends guest links. */
export function addDeleted(roster, { deletions = [], deletedSpaces = [] }) {
  for (const space of deletedSpaces) {
    const knownSpace = roster.deletedSpaces?.find(({ id }) => id === space.id);
    if (knownSpace) knownSpace.forwardings = joinForwardings(knownSpace.forwardings, space.forwardings);
    else roster.deletedSpaces = [...(roster.deletedSpaces ?? []), space];
    if (knownSpace && space.by) knownSpace.by ??= space.by;
  }
  const known = new Set(roster.deletions?.map(keyOf));
  const added = deletions.filter((it) => !known.has(keyOf(it)));
  if (added.length > 0) roster.deletions = [...(roster.deletions ?? []), ...added];

  const gone = new Set(roster.deletedSpaces?.map(({ id }) => id));
  roster.spaces &&= roster.spaces.filter(({ id }) => !gone.has(id));
  roster.moves &&= roster.moves.filter(({ from, to }) => !gone.has(from) && !gone.has(to));
  roster.deletions &&= roster.deletions.filter(({ space }) => !gone.has(space));
  const keys = new Set(roster.deletions?.map(keyOf));
  for (const share of roster.shares ?? []) if (gone.has(share.space) || keys.has(keyOf(share))) share.isEnded = true;
}

/** @type {(known?: Forwardings | null, other?: Forwardings | null) => Forwardings | null} A known one may lead to a later copy. */
function joinForwardings(known = {}, other = {}) {
  if (!known || !other) return known ?? other;
  const lacking = Object.entries(other).filter(([lane]) => !known[lane]);
  return { ...known, ...Object.fromEntries(lacking) };
}

/** @type {(roster: Roster, person: string) => { deletions: Deletion[], deletedSpaces: DeletedSpace[] }} The part that this person may know. */
export function deletedFor(roster, person) {
  const { deletions = [], deletedSpaces = [] } = roster;
  const latest = deletions.filter(({ space }) => roleIn(roster, space, person)).slice(-MAX_IN_RECEIPT);
  const own = deletedSpaces.filter(({ people }) => people.includes(person));
  const forwarded = own.flatMap(({ forwardings }) => Object.keys(forwardings ?? {}));
  const listed = new Set(forwarded.slice(-MAX_LANES_IN_RECEIPT));
  const whole = new Set(forwarded.slice(-MAX_FORWARDINGS_IN_RECEIPT));
  /** @type {(forwardings: Forwardings) => Forwardings} */
  const shorten = (forwardings) => {
    const entries = Object.entries(forwardings).filter(([lane]) => listed.has(lane));
    return Object.fromEntries(entries.map(([lane, sealed]) => [lane, whole.has(lane) ? sealed : ""]));
  };
  return {
    deletions: latest.map(({ doneIn, ...deletion }) => deletion),
    deletedSpaces: own.map(({ forwardings = {}, ...space }) => ({
      ...space,
      forwardings: forwardings && shorten(forwardings),
    })),
  };
}
