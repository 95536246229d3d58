/**
 * Asks the identity provider every hour whether each member's account still works, by redeeming its refresh token.
 * The answers are stored in the roster, and `Team` refuses a member whose account is long unconfirmed.
 * A refused token may only have expired, so the last confirmation still runs its course.
 */
import { logSignIn } from "./oidc.mjs";

/**
 * @import { Oidc, Token } from "./oidc.mjs"
 * @import { Account } from "./roster.mjs"
 * @import { State } from "./state.mjs"
 * @import { Team } from "./team.mjs"
 * @typedef {Pick<Account, "issuer" | "subject"> & Token} Stored
 */

const CHECK_MS = 3_600_000;

export class Accounts {
  #team;
  #oidc;
  #tokens;
  /** @type {Map<string, Promise<void>>} By person. An issuer revokes a refresh token that is redeemed twice. */
  #checks = new Map();
  /** @type {Set<string>} The people whose last check got no answer. */
  #failing = new Set();

  /**
   * @param {Team} team
   * @param {Pick<Oidc, "refresh">} oidc
   * @param {State} tokens By person. No backup or receipt has them.
   */
  constructor(team, oidc, tokens) {
    this.#team = team;
    this.#oidc = oidc;
    this.#tokens = tokens;
  }

  /** @type {(person: string, account: Account, token: Token | undefined) => void} Call it after a sign-in. */
  store(person, { issuer, subject }, token) {
    if (token) this.#tokens.set(person, JSON.stringify({ issuer, subject, ...token }));
    else if (!this.#read(person))
      logSignIn(`The issuer gave no refresh token for ${subject}. Allow the client the refresh_token grant.`);
  }

  /** @returns {Promise<void>} Checks the accounts that are due. */
  async run() {
    for (const { id } of this.#team.roster.people) if (this.#read(id)) await this.check(id);
  }

  /** @type {(id: string) => Promise<void>} Checks one person's account, if it is due. */
  async check(id) {
    const check = this.#checks.get(id) ?? this.#check(id).finally(() => this.#checks.delete(id));
    this.#checks.set(id, check);
    await check;
  }

  /** @type {(id: string) => Promise<void>} */
  async #check(id) {
    const person = this.#team.roster.people.find((it) => it.id === id);
    const stored = this.#read(id);
    if (!person || !stored) return;
    const { name, account, removedAtMs, confirmedAtMs = 0 } = person;
    const isLinked = this.#team.hasAccount(person) && stored.issuer === account?.issuer;
    if (!isLinked || stored.subject !== account?.subject || removedAtMs !== null) return this.#tokens.set(id, "null");
    const intervalMs = Math.min(CHECK_MS, (stored.lifetimeMs ?? Infinity) / 2);
    if (Date.now() < confirmedAtMs + intervalMs) return;

    const answer = await this.#oidc.refresh(stored.refreshToken);
    // A sign-in has brought a newer token meanwhile.
    if (this.#read(id)?.refreshToken !== stored.refreshToken) return;
    if (answer.kind === "unknown") {
      if (!this.#failing.has(id)) logSignIn(`The account of ${name} could not be checked: ${answer.cause}.`);
      this.#failing.add(id);
      return;
    }
    this.#failing.delete(id);
    if (answer.kind === "confirmed") {
      this.store(id, account, answer.token);
      this.#team.confirmToken(id);
      return;
    }
    logSignIn(`The issuer refused the refresh token of ${name}: ${answer.cause}.`);
    this.#team.refuseToken(id);
    this.#tokens.set(id, "null");
  }

  /** @type {(person: string) => Stored | null} */
  #read(person) {
    return JSON.parse(this.#tokens.get(person) ?? "null");
  }
}
