/** Keeps a link's copy of its page up to date while a guest reads it, and deletes the copy when the link ends. */
import { refusal } from "./refusal.mjs";
import { isLive } from "./shares.mjs";

/**
 * @import { StreamAdmin } from "remuda/admin"
 * @import { Documents } from "./bundle.js"
 * @import { Mirror } from "./mirror.js"
 * @import { Roster, Share } from "./roster.mjs"
 * @import { Streams } from "./streams.mjs"
 * @import { Team } from "./team.mjs"
 * @typedef {{ share: Share, mirror: Mirror, visitedAtMs: number }} Visit
 */

/** A guest's page asks every few seconds, or once a minute in a hidden tab. */
const IDLE_MS = 90_000;
const CHANGING = "This link has just changed. Try again.";

export class Guests {
  #team;
  #streams;
  #documents;
  /** @type {Map<string, Visit>} */
  #visits = new Map();

  /**
   * @param {Team} team
   * @param {Streams} streams
   * @param {() => Promise<Documents>} documents
   */
  constructor(team, streams, documents) {
    this.#team = team;
    this.#streams = streams;
    this.#documents = documents;
  }

  /** @type {(share: Share) => Promise<StreamAdmin>} Resolves to the link's stream, once that has the current page. */
  async visit(share) {
    await this.copyOf(share);
    return this.#streams.ofShare(share);
  }

  /** @type {(share: Share) => Promise<string>} Resolves to the lane of the page's copy, once that is current. */
  async copyOf(share) {
    const target = await this.#streams.ofShare(share);
    const source = await this.#streams.ofSpace(share.space);
    const documents = await this.#documents();
    this.#closeOutdated();
    const mayPublish = () => isCurrent(this.#team.roster, share);
    const mirror = this.#visits.get(share.id)?.mirror ?? documents.mirror(source, share.page, target, mayPublish);
    this.#visits.set(share.id, { share, mirror, visitedAtMs: Date.now() });
    const lane = await mirror.copy();
    if (lane) return lane;
    if (mirror.hasEnded) throw refusal(503, CHANGING);
    throw refusal(404, "This page is archived, or its author has not sent it yet. It opens here when it is back.");
  }

  /** @type {(share: Share) => Promise<void>} Call it after `visit`, and before a guest gets the stream's key. */
  async eraseEarlier(share) {
    if (!(await this.#visits.get(share.id)?.mirror.eraseEarlier())) throw refusal(503, CHANGING);
    // The page may have been archived meanwhile, and its copy is then out of date.
    await this.copyOf(share);
  }

  /** @returns {Promise<void>} Resolves when the provider has nothing of any ended link. */
  async sweep() {
    this.#closeOutdated();
    const { roster } = this.#team;
    for (const share of roster.shares ?? [])
      if (share.hasStream && !isLive(roster, share)) await this.#streams.deleteShare(share);
  }

  #closeOutdated() {
    const { roster } = this.#team;
    for (const [id, { share, mirror, visitedAtMs }] of this.#visits) {
      if (isCurrent(roster, share) && !mirror.hasEnded && Date.now() < visitedAtMs + IDLE_MS) continue;
      mirror.close();
      this.#visits.delete(id);
    }
  }
}

/** @type {(roster: Roster, share: Share) => boolean} Whether the link is live, and its page has not moved. */
const isCurrent = (roster, { id, page }) =>
  roster.shares?.some((share) => share.id === id && share.page === page && isLive(roster, share)) ?? false;
