/**
 * Only an owner of the wiki destroys a shared page. A page is shared if it has ever been in a space in which another
 * person has ever had a seat. These functions read and change the roster. `find-shared.ts` reads the trees.
 */
import { refusal } from "./refusal.mjs";
import { changeSpace, HOME, membersOf, roleIn, spaceOf } from "./spaces.mjs";

/**
 * @import { Privacy } from "./find-shared.js"
 * @import { Move, Roster } from "./roster.mjs"
 * @import { SpaceChange } from "./spaces.mjs"
 */

const ADD_OWNER = "make an owner of the wiki an owner of this space";
const MOVE_OUT = "Move the shared pages to another space, also the archived ones";
const REFUSALS = {
  page: `Other members have had access to this page, or to one below it. Only an owner of the wiki can delete it for good. Leave it in the archive, or ${ADD_OWNER}.`,
  file: `Other members have had access to this file. Only an owner of the wiki can delete it for good. To have it deleted, ${ADD_OWNER}.`,
  space: `Other members have had access to pages in this space. Only an owner of the wiki can delete those. ${MOVE_OUT}, or ${ADD_OWNER}.`,
  leave: `Nobody could open this space again, and other members have had access to pages in it. Only an owner of the wiki can give those up. ${MOVE_OUT}, or add another member first.`,
};

/** @type {(action: keyof typeof REFUSALS) => Error} */
export const sharedRefusal = (action) => refusal(409, REFUSALS[action]);

/** @type {(roster: Roster, person: string) => Set<string>} The spaces in which nobody else has ever had a seat, deleted ones included. */
function ownSpacesOf({ spaces = [], deletedSpaces = [] }, person) {
  const live = spaces.map(({ id, seats }) => ({ id, people: Object.keys(seats) }));
  const own = [...live, ...deletedSpaces].filter(({ people }) => people.every((it) => it === person));
  return new Set(own.map(({ id }) => id));
}

/** @type {(roster: Roster, space: string, person: string) => Privacy | null} Null for an owner of the wiki, who needs no check. */
export function privacyOf(roster, space, person) {
  if (roleIn(roster, HOME, person) === "owner") return null;
  const deleted = new Set(roster.deletions?.flatMap((item) => ("page" in item ? item.page : [])));
  const arrivals = roster.spaces?.find(({ id }) => id === space)?.sharedArrivals ?? [];
  return {
    space,
    ownSpaces: ownSpacesOf(roster, person),
    sharedArrivals: arrivals.filter((lane) => !deleted.has(lane)),
  };
}

/** @type {(roster: Roster, move: Move, page: string, copy: string) => void} Records that a shared page has moved. It can be repeated. */
export function noteArrival(roster, { person, from, to }, page, copy) {
  const source = roster.spaces?.find(({ id }) => id === from);
  const target = roster.spaces?.find(({ id }) => id === to);
  const isShared = !ownSpacesOf(roster, person).has(from) || source?.sharedArrivals?.includes(page);
  if (source?.sharedArrivals) source.sharedArrivals = source.sharedArrivals.filter((lane) => lane !== page);
  if (target && isShared) target.sharedArrivals = [...new Set(target.sharedArrivals).add(copy)];
}

/** @type {(roster: Roster, id: string, person: string, change: SpaceChange) => boolean} Whether the change leaves a space without members. Throws its refusals. */
export function abandonsSpace(roster, id, person, change) {
  const changed = structuredClone(roster);
  changeSpace(changed, id, person, change);
  return Object.keys(membersOf(changed, spaceOf(changed, id))).length === 0;
}
