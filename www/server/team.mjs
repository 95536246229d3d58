/** The team's members and invites. Tokens and invite codes are stored only as hashes. */
import { createHash, randomBytes } from "node:crypto";
import { HTTPException } from "hono/http-exception";

/**
 * @typedef {import("../wiki/service.js").Member} Member
 * @typedef {import("../wiki/service.js").Profile} Profile
 * @typedef {{ expiresAtMs: number, isOwner: boolean }} Invite
 * @typedef {{ version: 1, members: Record<string, Member>, invites: Record<string, Invite> }} Roster
 */

const KEY = "team";
const INVITE_MS = 7 * 24 * 3_600_000;

/** @type {(secret: string) => string} */
const hash = (secret) => createHash("sha256").update(secret).digest("hex");

/** @type {(status: 400 | 403 | 404 | 409, message: string) => HTTPException} */
export const refusal = (status, message) => new HTTPException(status, { message });

export class Team {
  #state;

  /** @param {import("./state.mjs").State} state */
  constructor(state) {
    this.#state = state;
  }

  /** @returns {Member[]} Removed members included. */
  get members() {
    return Object.values(this.#read().members);
  }

  /** @type {(token: string) => Member | null} Null for a removed member. */
  authenticate(token) {
    const member = this.#read().members[hash(token)];
    return member?.removedAtMs === null ? member : null;
  }

  /** @type {(isOwner: boolean) => string} A new owner invite replaces the previous one. */
  invite(isOwner) {
    const code = randomBytes(24).toString("base64url");
    return this.#update(({ invites }) => {
      for (const [key, invite] of Object.entries(invites)) {
        if (invite.expiresAtMs < Date.now() || (isOwner && invite.isOwner)) delete invites[key];
      }
      invites[hash(code)] = { expiresAtMs: Date.now() + INVITE_MS, isOwner };
      return code;
    });
  }

  cancelInvites() {
    this.#update((roster) => {
      roster.invites = {};
    });
  }

  /**
   * Uses up an invite to admit the browser that holds `token`. A current member needs none and only changes name.
   * @type {(token: string, profile: Profile, code: string) => Member}
   */
  join(token, profile, code) {
    return this.#update(({ members, invites }) => {
      const [known, invite] = [members[hash(token)], invites[hash(code)]];
      const isValid = invite !== undefined && invite.expiresAtMs >= Date.now();
      const isMember = known?.removedAtMs === null && known.holderKey === profile.holderKey;
      if (isMember && !(isValid && invite.isOwner)) return Object.assign(known, { name: profile.name });
      if (!code) throw refusal(403, "This wiki is private. Ask its owner for an invite link.");
      if (!isValid)
        throw refusal(403, "This invite link was used, was cancelled or has expired. Ask the owner for a new one.");
      if (known && known.holderKey !== profile.holderKey) {
        throw refusal(409, "This browser has lost its keys. Clear this site's data, then open the invite link again.");
      }
      if (!known && Object.values(members).some(({ holderKey }) => holderKey === profile.holderKey)) {
        throw refusal(409, "This browser's key is in use. Clear this site's data, then open the invite link again.");
      }
      delete invites[hash(code)];
      const member = { ...profile, addedAtMs: Date.now(), removedAtMs: null, isOwner: invite.isOwner };
      members[hash(token)] = member;
      return member;
    });
  }

  /** @type {(holderKey: string, isRemoved: boolean) => void} */
  setRemoved(holderKey, isRemoved) {
    this.#update(({ members }) => {
      const member = Object.values(members).find((member) => member.holderKey === holderKey);
      if (member) member.removedAtMs = isRemoved ? Date.now() : null;
    });
  }

  /** @returns {Roster} */
  #read() {
    return JSON.parse(this.#state.get(KEY) ?? "null") ?? { version: 1, members: {}, invites: {} };
  }

  /** @type {<T>(change: (roster: Roster) => T) => T} Synchronous, so two requests cannot use one invite. */
  #update(change) {
    const roster = this.#read();
    const result = change(roster);
    this.#state.set(KEY, JSON.stringify(roster));
    return result;
  }
}
