/** The ways in which a browser gets into the wiki. These functions change the roster that they are given. */
import { refusal } from "./refusal.mjs";
import { hasAccess, hash, markPending, personOf } from "./roster.mjs";
import { leaveSpaces, spacesOf } from "./spaces.mjs";

/**
 * @typedef {import("./roster.mjs").Roster} Roster
 * @typedef {import("./roster.mjs").Person} Person
 * @typedef {import("./roster.mjs").Device} Device
 * @typedef {import("./roster.mjs").Role} Role
 * @typedef {{ token: string, holderKey: string, hpkeKey: string, label: string }} Browser
 */

export const REMOVED = "You are no longer a member of this wiki.";
export const NO_MEMBER =
  "This account belongs to no member. Ask an owner for an invite link, then link the account under Members.";
const START_AGAIN = "Clear this site's data in the browser, then try again.";

/** @type {(roster: Roster, token: string) => Device | undefined} */
export function deviceOf({ devices }, token) {
  const tokenHash = hash(token);
  return devices.find((device) => device.tokenHash === tokenHash);
}

/** @type {(roster: Roster, person: Person) => import("./roster.mjs").Pending[]} */
const markStreamsOf = (roster, { id }) => [roster, ...spacesOf(roster, id)].map(markPending);

/** @type {(roster: Roster, person: Person, change: Partial<Pick<Person, "role" | "removedAtMs">>) => void} */
export function changeRights(roster, person, change) {
  const wasReader = person.role === "reader";
  Object.assign(person, change, { changedAtMs: Math.max(Date.now(), person.changedAtMs + 1) });
  const devices = roster.devices.filter((device) => device.person === person.id).map(({ id }) => id);
  for (const pending of markStreamsOf(roster, person)) {
    pending.voidsGrants ||= person.removedAtMs !== null || wasReader !== (person.role === "reader");
    if (change.removedAtMs === null) pending.admit.push(...devices);
  }
  if (person.removedAtMs !== null) leaveSpaces(roster, person);
  for (const [key, link] of Object.entries(roster.links))
    if (devices.includes(link.madeBy ?? "") || (person.removedAtMs !== null && link.person === person.id))
      delete roster.links[key];
}

/**
 * Also voids the links that the device made. If it may be in other hands, so are its recovery code and guest links.
 * @type {(roster: Roster, device: Device, isLost: boolean) => void}
 */
export function revokeDevice(roster, device, isLost) {
  const person = personOf(roster, device);
  device.revokedAtMs ??= Math.max(Date.now(), device.addedAtMs + 1);
  for (const pending of markStreamsOf(roster, person)) pending.voidsGrants = true;
  for (const [key, { madeBy }] of Object.entries(roster.links)) if (madeBy === device.id) delete roster.links[key];
  for (const share of roster.shares ?? []) if (isLost && share.madeBy === device.id) share.isEnded = true;
  if (isLost && person.recovery?.madeBy === device.id) delete person.recovery;
}

/**
 * Admits a browser by an invite, a device link or a recovery code. Repeating a call that succeeded does no harm.
 * @type {(roster: Roster, browser: Browser, name: string, code: string) => Device}
 */
export function admitByCode(roster, browser, name, code) {
  const [known, key] = [deviceOf(roster, browser.token), hash(code)];
  const link = (roster.links[key]?.expiresAtMs ?? 0) >= Date.now() ? roster.links[key] : undefined;
  const asRecoveryCode = hash(code.toLowerCase().replaceAll("-", ""));
  const returning = roster.people.find(({ id, recovery }) => id === link?.person || recovery?.hash === asRecoveryCode);
  if (returning) {
    const origin = !link ? "recovery" : link.signedInAtMs === undefined ? "owner" : "link";
    delete roster.links[key];
    return attach(roster, browser, returning, origin, link?.signedInAtMs);
  }
  const member = known && hasAccess(roster, known) ? known : undefined;
  if (member && !link) return member;
  if (!link?.role) {
    throw refusal(
      403,
      "This link or code is not valid: it was used, was cancelled or has expired. Ask for a new link.",
    );
  }
  delete roster.links[key];
  if (!known) return attach(roster, browser, addPerson(roster, browser, name, link.role), "invite");
  const person = personOf(roster, known);
  // The server's owner link also makes an owner of the member who opens it.
  if (member && link.role === "owner") {
    changeRights(roster, person, { role: link.role });
    return member;
  }
  // The invite stays unused. Its new person needs new keys, and must not get this browser's pages.
  throw refusal(409, `This browser belongs to ${person.name}. To join as another person: ${START_AGAIN}`);
}

/**
 * Admits a browser whose user has signed in at the identity provider. A member's browser links the account instead.
 * `newRole` is that of an unknown account, or null to refuse one.
 * @type {(roster: Roster, browser: Browser, name: string, account: import("./roster.mjs").Account, newRole: Role | null) => Device}
 */
export function admitByAccount(roster, browser, name, account, newRole) {
  const { issuer, subject, email } = account;
  let person = roster.people.find((it) => it.account?.issuer === issuer && it.account.subject === subject);
  const known = deviceOf(roster, browser.token);
  if (!person && known && hasAccess(roster, known)) {
    person = personOf(roster, known);
    if (person.account?.issuer === issuer)
      throw refusal(409, `This browser belongs to ${person.name}, who has another account. Sign in with that one.`);
    delete person.recovery;
  }
  if (!person) {
    // An account that was deleted and created again has a new subject.
    if (email && roster.people.some((it) => it.removedAtMs !== null && it.account?.email === email))
      throw refusal(403, REMOVED);
    if (!newRole) throw refusal(403, NO_MEMBER);
    person = addPerson(roster, browser, name, newRole);
  }
  // The address identifies a removed person's next account, so a sign-in that could not verify it does not erase it.
  person.account = { ...account, email: email ?? (person.account?.issuer === issuer ? person.account.email : null) };
  person.confirmedAtMs = Date.now();
  return attach(roster, browser, person, "account");
}

/** @type {(roster: Roster, browser: Browser, name: string, role: Role) => Person} */
function addPerson(roster, { holderKey: id }, name, role) {
  if (roster.people.some((person) => person.id === id) || roster.devices.some((device) => device.id === id))
    throw refusal(409, `This browser's key is in use. ${START_AGAIN}`);
  const person = { id, name, role, addedAtMs: Date.now(), removedAtMs: null, changedAtMs: 0 };
  roster.people.push(person);
  return person;
}

/**
 * A device never changes hands, because its edits would change their author.
 * @type {(roster: Roster, browser: Browser, person: Person, origin: Device["origin"], signedInAtMs?: number) => Device}
 */
function attach(roster, { token, holderKey, hpkeKey, label }, person, origin, signedInAtMs = Date.now()) {
  if (person.removedAtMs !== null) throw refusal(403, REMOVED);
  let device = deviceOf(roster, token) ?? roster.devices.find(({ id }) => id === holderKey);
  if (device && device.person !== person.id)
    throw refusal(
      409,
      `This browser belongs to ${personOf(roster, device).name}. Sign out under Members. Or: ${START_AGAIN}`,
    );
  const session = { tokenHash: hash(token), hpkeKey, label, signedInAtMs, seenAtMs: Date.now(), revokedAtMs: null };
  if (!device) {
    device = { id: holderKey, person: person.id, origin, addedAtMs: Date.now(), ...session };
    roster.devices.push(device);
  }
  if (device.revokedAtMs !== null)
    Object.assign(device, { origin, addedAtMs: Math.max(Date.now(), device.revokedAtMs + 1) });
  for (const pending of markStreamsOf(roster, person)) pending.admit.push(device.id);
  return Object.assign(device, session);
}
