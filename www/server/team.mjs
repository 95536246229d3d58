/** The team's people and their devices. Each change is stored here first, and `Enforcer` then applies it to the stream. */
import { randomBytes } from "node:crypto";
import { admitByAccount, admitByCode, changeRights, deviceOf, REMOVED, revokeDevice } from "./admission.mjs";
import { refusal } from "./refusal.mjs";
import { hasAccess, hash, personOf, readRoster, updateRoster } from "./roster.mjs";
import { endLapsedShares } from "./shares.mjs";
import { roleIn } from "./spaces.mjs";

/**
 * @typedef {import("../wiki/service.js").Member} Member
 * @typedef {import("./admission.mjs").Browser} Browser
 * @typedef {import("./roster.mjs").Roster} Roster
 * @typedef {import("./roster.mjs").Person} Person
 * @typedef {import("./roster.mjs").Device} Device
 * @typedef {import("./roster.mjs").Role} Role
 * @typedef {{ person: Person, device: Device }} Caller
 * @typedef {{ issuer: string, sessionMs: number }} Sessions People with an account at `issuer` sign in again after `sessionMs`.
 */

const HOUR_MS = 3_600_000;
const INVITE_MS = 7 * 24 * HOUR_MS;
/** How long a confirmation of an account counts. A grant lasts an hour longer, which makes a day. */
const CONFIRMED_MS = 23 * HOUR_MS;
const UNCONFIRMED = "Your identity provider has not confirmed your account. Sign in again.";

const newCode = () => randomBytes(24).toString("base64url");

/** @type {(name: string) => string} */
const folded = (name) => name.normalize("NFKC").toLowerCase();

export class Team {
  #state;
  #sessions;

  /**
   * @param {import("./state.mjs").State} state
   * @param {Sessions | null} [sessions]
   */
  constructor(state, sessions = null) {
    this.#state = state;
    this.#sessions = sessions;
  }

  /** @returns {Roster} A copy. */
  get roster() {
    return readRoster(this.#state);
  }

  /** @type {<T>(change: (roster: Roster) => T) => T} */
  update(change) {
    return updateRoster(this.#state, (roster) => {
      const result = change(roster);
      endLapsedShares(roster);
      return result;
    });
  }

  /** @type {(person: string) => void} Call it after the receipt of this person's browser, which names revoked guest links. */
  releaseShares(person) {
    this.update((roster) => {
      for (const share of roster.shares ?? [])
        if (share.isHeld && roleIn(roster, share.space, person)) delete share.isHeld;
    });
  }

  /** @type {(viewer: Person) => Member[]} Removed members included. Only they and owners see a person's details. */
  members(viewer) {
    const { people, devices } = this.roster;
    return people.map((person) => {
      const { id, name, role, addedAtMs, removedAtMs, account, recovery } = person;
      const own = devices.filter((device) => device.person === id);
      const details = (viewer.id === id || viewer.role === "owner") && {
        devices: own
          .filter(({ revokedAtMs }) => revokedAtMs === null)
          .map(({ id, label, origin, addedAtMs, seenAtMs }) => ({ id, label, origin, addedAtMs, seenAtMs })),
        account: account && this.hasAccount(person) ? (account.email ?? account.subject) : null,
        hasRecoveryCode: recovery !== undefined,
      };
      const keys = { holderKey: id, hpkeKey: own[0]?.hpkeKey ?? "", users: own.map(({ id }) => id) };
      return { name, ...keys, addedAtMs, removedAtMs, isOwner: role === "owner", role, ...details };
    });
  }

  /** @type {(token: string) => Caller} Throws 401 if signing in again is enough, and 403 otherwise. */
  authenticate(token) {
    const { roster } = this;
    const device = deviceOf(roster, token);
    if (!device) throw refusal(403, "This wiki is private. Ask an owner for an invite link, or sign in.");
    const person = personOf(roster, device);
    if (person.removedAtMs !== null) throw refusal(403, REMOVED);
    if (device.revokedAtMs !== null) throw refusal(403, "This device was signed out.");
    if (this.#hasExpired({ person, device })) throw refusal(401, "Your session has expired.");
    if (this.#isUnconfirmed({ person, device })) throw refusal(401, UNCONFIRMED);
    return { person, device };
  }

  /** @type {(token: string) => Person | null} The browser's member, if only their account's confirmation is missing. */
  findUnconfirmed(token) {
    const { roster } = this;
    const device = deviceOf(roster, token);
    if (!device || !hasAccess(roster, device)) return null;
    const caller = { person: personOf(roster, device), device };
    return !this.#hasExpired(caller) && this.#isUnconfirmed(caller) ? caller.person : null;
  }

  /** @type {(id: string) => void} It does not extend any session. */
  confirmAccount(id) {
    this.update(({ people }) => {
      find(people, id).confirmedAtMs = Date.now();
    });
  }

  /** @type {(id: string) => void} The issuer has accepted the person's refresh token. */
  confirmToken(id) {
    this.update(({ people }) => {
      const person = find(people, id);
      person.confirmedAtMs = Date.now();
      delete person.refusedAtMs;
    });
  }

  /** @type {(id: string) => void} */
  refuseToken(id) {
    this.update(({ people }) => {
      find(people, id).refusedAtMs = Date.now();
    });
  }

  /**
   * After a refused token, the account may be disabled. Its links then end with its access, because the person could use them.
   * @type {(id: string) => boolean}
   */
  hasPausedLinks(id) {
    const person = find(this.roster.people, id);
    const hasLapsed = Date.now() > (person.confirmedAtMs ?? 0) + CONFIRMED_MS;
    return this.hasAccount(person) && person.refusedAtMs !== undefined && hasLapsed;
  }

  /** @type {(caller: Caller) => boolean} */
  #hasExpired({ person, device }) {
    return this.hasAccount(person) && Date.now() > device.signedInAtMs + (this.#sessions?.sessionMs ?? 0);
  }

  /** @type {(caller: Caller) => boolean} An owner's sign-in link counts as a confirmation, for that device. */
  #isUnconfirmed({ person, device }) {
    const atMs = Math.max(person.confirmedAtMs ?? 0, device.signedInAtMs);
    return this.hasAccount(person) && Date.now() > atMs + CONFIRMED_MS;
  }

  /** @type {(browser: Browser, name: string, code: string) => void} */
  join(browser, name, code) {
    const { devices, links } = this.roster;
    const maker = devices.find(({ id }) => id === links[hash(code)]?.madeBy);
    if (maker && this.hasPausedLinks(maker.person))
      throw refusal(403, "This link works again after its sender has signed in. Ask them, or ask for a new link.");
    this.update((roster) => admitByCode(roster, browser, name, code));
  }

  /** @type {(browser: Browser, name: string, account: import("./roster.mjs").Account, newRole: Role | null) => Device} */
  signIn(browser, name, account, newRole) {
    return this.update((roster) => admitByAccount(roster, browser, name, account, newRole));
  }

  /** @type {(caller: Caller, label: string) => void} Writes at most once an hour for each device. */
  noteVisit({ device }, label) {
    if (Date.now() < device.seenAtMs + HOUR_MS && label === device.label) return;
    this.update((roster) => Object.assign(find(roster.devices, device.id), { seenAtMs: Date.now(), label }));
  }

  /** @type {(id: string, name: string) => void} */
  rename(id, name) {
    this.update(({ people }) => {
      const person = find(people, id);
      if (folded(person.name) !== folded(name) && people.some((other) => folded(other.name) === folded(name)))
        throw refusal(409, "Another member has this name. Choose a different one.");
      person.name = name;
    });
  }

  /** @type {(role: Role, maker?: Device) => string} An owner invite of the server's command replaces the previous one. */
  invite(role, maker) {
    const isReplaced = (/** @type {import("./roster.mjs").Link} */ link) => role === "owner" && link.role === "owner";
    return this.#addLink({ expiresAtMs: Date.now() + INVITE_MS, role, ...(maker && { madeBy: maker.id }) }, isReplaced);
  }

  /**
   * A link that signs one browser in as this person, and replaces the previous one.
   * A person's own link lasts an hour. One that must be sent to them lasts as long as an invite.
   * @type {(person: string, maker?: Device) => string}
   */
  deviceLink(person, maker) {
    if (find(this.roster.people, person).removedAtMs !== null) throw refusal(409, "Let this member back in first.");
    const own = maker?.person === person && { expiresAtMs: Date.now() + HOUR_MS, signedInAtMs: maker.signedInAtMs };
    const link = { expiresAtMs: Date.now() + INVITE_MS, person, ...(maker && { madeBy: maker.id }), ...own };
    return this.#addLink(link, (other) => other.person === person);
  }

  cancelLinks() {
    this.update((roster) => {
      roster.links = {};
    });
  }

  /** @type {(caller: Caller) => string} The code works until it is replaced. */
  newRecoveryCode({ person, device }) {
    if (this.hasAccount(person)) throw refusal(409, "You sign in with your account, so you need no recovery code.");
    // People write it down, so it has no letters that look alike.
    const code = randomBytes(16).toString("hex");
    this.update(({ people }) => {
      find(people, person.id).recovery = { hash: hash(code), madeBy: device.id };
    });
    return code.replace(/.{4}(?=.)/g, "$&-");
  }

  /** @type {(id: string, change: Partial<Pick<Person, "role" | "removedAtMs">>) => void} */
  changeRights(id, change) {
    this.update((roster) => changeRights(roster, find(roster.people, id), change));
  }

  /** @type {(id: string) => void} */
  unlinkAccount(id) {
    this.update(({ people }) => delete find(people, id).account);
  }

  /** @type {(id: string, caller: Caller) => void} */
  revokeDevice(id, caller) {
    this.update((roster) => {
      const device = find(roster.devices, id);
      if (device.person !== caller.person.id && caller.person.role !== "owner")
        throw refusal(403, "Only an owner can revoke another member's device.");
      revokeDevice(roster, device, id !== caller.device.id);
    });
  }

  /** @type {(tokenHash: string) => void} Revokes the device of this token. An unknown one is no error. */
  signOut(tokenHash) {
    this.update((roster) => {
      const device = roster.devices.find((it) => it.tokenHash === tokenHash);
      if (device?.revokedAtMs === null) revokeDevice(roster, device, false);
    });
  }

  /** @type {(person: Person) => boolean} An account at an issuer that the wiki no longer uses does not count. */
  hasAccount({ account }) {
    return account !== undefined && account.issuer === this.#sessions?.issuer;
  }

  /** @type {(link: import("./roster.mjs").Link, isReplaced: (other: import("./roster.mjs").Link) => boolean) => string} */
  #addLink(link, isReplaced) {
    const code = newCode();
    this.update(({ links }) => {
      for (const [key, other] of Object.entries(links))
        if (other.expiresAtMs < Date.now() || isReplaced(other)) delete links[key];
      links[hash(code)] = link;
    });
    return code;
  }
}

/** @type {<T extends { id: string }>(list: T[], id: string) => T} */
function find(list, id) {
  const found = list.find((it) => it.id === id);
  if (!found) throw refusal(404, "There is no such member or device.");
  return found;
}
