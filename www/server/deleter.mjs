/** Carries out the roster's deletions. It repeats them after a failure, and in the new stream after a restore. */
import { addDeleted, checkSpaceDeletion, deleteSpace, keyOf, requireOwner } from "./deletions.mjs";
import { refusal } from "./refusal.mjs";
import { HOME } from "./spaces.mjs";

/**
 * @import { Documents } from "./bundle.js"
 * @import { Streams } from "./streams.mjs"
 * @import { Sweeper } from "./sweeper.mjs"
 * @import { Team } from "./team.mjs"
 */

const FIRST_RETRY_MS = 5_000;
/** An attempt can use up lanes, so a lasting failure is retried rarely. */
const LAST_RETRY_MS = 3_600_000;

export class Deleter {
  #team;
  #streams;
  #documents;
  #sweeper;
  /** @type {Set<string>} The spaces whose streams are known to be gone. */
  #erasedSpaces = new Set();
  /** @type {Promise<unknown>} */
  #running = Promise.resolve();
  #retry = { atMs: 0, pauseMs: 0 };

  /**
   * @param {Team} team
   * @param {Streams} streams
   * @param {() => Promise<Documents>} documents
   * @param {Pick<Sweeper, "request">} sweeper Marks the originals of deleted pages as deleted.
   */
  constructor(team, streams, documents, sweeper) {
    this.#team = team;
    this.#streams = streams;
    this.#documents = documents;
    this.#sweeper = sweeper;
  }

  /** @type {(space: string, person: string, wanted: { page: string } | { file: string }) => Promise<void>} Stores the decision. */
  async add(space, person, wanted) {
    requireOwner(this.#team.roster, space, person);
    const documents = await this.#documents();
    const spaces = this.#streams.listSpaces();
    await documents.planDeletion(await this.#streams.ofSpace(space), wanted, spaces, (plan, originals) => {
      if ("refusal" in plan) throw refusal(409, plan.refusal);
      this.#team.update((roster) => {
        requireOwner(roster, space, person);
        if (roster.moves?.some(({ from, to }) => from === space || to === space))
          throw refusal(409, "A page is moving into or out of this space. Try again after the move.");
        addDeleted(roster, { deletions: [...plan.items.map((item) => ({ space, ...item })), ...originals] });
      });
      for (const original of originals) this.#sweeper.request(original.space);
    });
  }

  /** @type {(id: string, person: string) => Promise<void>} Stores the decision to delete a space. */
  async addSpace(id, person) {
    if (!checkSpaceDeletion(this.#team.roster, id, person)) return;
    const documents = await this.#documents();
    const spaces = this.#streams.listSpaces();
    await documents.planSpaceDeletion(await this.#streams.ofSpace(id), spaces, (originals, forwardings) => {
      this.#team.update((roster) => deleteSpace(roster, id, person, { originals, forwardings }));
      for (const original of originals) this.#sweeper.request(original.space);
    });
  }

  /** @returns {Promise<void>} Resolves when the provider has nothing of any deleted item or space. */
  settle() {
    const result = this.#running.then(() => this.#deleteAll());
    this.#running = Promise.allSettled([result]);
    return result;
  }

  /** @returns {Promise<void>} As `settle`, with a growing pause after each failure. */
  async run() {
    if (Date.now() < this.#retry.atMs) return;
    try {
      await this.settle();
      this.#retry = { atMs: 0, pauseMs: 0 };
    } catch (error) {
      const isOutage = /** @type {{ code?: string }} */ (error).code === "admin/unreachable";
      const pauseMs = Math.min((isOutage ? 0 : 2 * this.#retry.pauseMs) || FIRST_RETRY_MS, LAST_RETRY_MS);
      this.#retry = { atMs: Date.now() + pauseMs, pauseMs };
      throw error;
    }
  }

  /** @returns {Promise<void>} A failing space holds up no other. */
  async #deleteAll() {
    const { spaces = [], deletedSpaces = [], deletions = [] } = this.#team.roster;
    /** @type {unknown[]} */
    const errors = [];
    for (const { id } of deletedSpaces) await this.#deleteSpace(id).catch((error) => errors.push(error));
    for (const id of [HOME, ...spaces.map((space) => space.id)])
      if (deletions.some(({ space }) => space === id)) await this.#deleteIn(id).catch((error) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  /** @type {(id: string) => Promise<void>} */
  async #deleteSpace(id) {
    if (this.#erasedSpaces.has(id)) return;
    await this.#streams.deleteSpace(id);
    this.#erasedSpaces.add(id);
  }

  /** @type {(space: string) => Promise<void>} */
  async #deleteIn(space) {
    const stream = await this.#streams.ofSpace(space);
    const due = this.#team.roster.deletions?.filter((it) => it.space === space && it.doneIn !== stream.streamId) ?? [];
    if (due.length === 0) return;
    await (await this.#documents()).delete(stream, due);
    const done = new Set(due.map(keyOf));
    this.#team.update(({ deletions = [] }) => {
      for (const deletion of deletions) if (done.has(keyOf(deletion))) deletion.doneIn = stream.streamId;
    });
  }
}
