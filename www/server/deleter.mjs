/** Carries out the roster's deletions. It repeats them after a failure, and in the new stream after a restore. */
import {
  addDeleted,
  checkSpaceDeletion,
  deleteSpace,
  keyOf,
  madeBy,
  mayNeedRescue,
  requireNoMove,
  requireOwner,
} from "./deletions.mjs";
import { refusal } from "./refusal.mjs";
import { abandonsSpace, privacyOf, sharedRefusal } from "./shared-pages.mjs";
import { changeSpace, HOME } from "./spaces.mjs";

/**
 * @import { Documents } from "./bundle.js"
 * @import { DeletedSpace } from "./deletions.mjs"
 * @import { SpaceChange } from "./spaces.mjs"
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
  /** @type {Map<string, { atMs: number, pauseMs: number }>} By space. */
  #retries = new Map();

  /**
   * @param {Team} team
   * @param {Streams} streams
   * @param {() => Promise<Documents>} documents
   * @param {Pick<Sweeper, "request" | "afterBackups">} sweeper Marks the originals of deleted pages as deleted.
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
    const stream = await this.#streams.ofSpace(space);
    const privacy = () => privacyOf(this.#team.roster, space, person);
    await documents.planDeletion(stream, wanted, spaces, privacy, (plan, originals, isShared) => {
      if ("refusal" in plan) throw refusal(409, plan.refusal);
      if (isShared) throw sharedRefusal("page" in wanted ? "page" : "file");
      this.#team.update((roster) => {
        requireOwner(roster, space, person);
        requireNoMove(roster, space);
        const items = plan.items.map((item) => ({ space, ...item }));
        addDeleted(roster, { deletions: madeBy(person, [...items, ...originals]) });
      });
      for (const original of originals) this.#sweeper.request(original.space);
    });
  }

  /** @type {(id: string, person: string) => Promise<void>} Stores the decision to delete a space. */
  async addSpace(id, person) {
    if (!checkSpaceDeletion(this.#team.roster, id, person)) return;
    const documents = await this.#documents();
    const spaces = this.#streams.listSpaces();
    const stream = await this.#streams.ofSpace(id);
    const privacy = () => privacyOf(this.#team.roster, id, person);
    await documents.planSpaceDeletion(stream, spaces, privacy, (originals, forwardings, hasShared) => {
      if (hasShared) throw sharedRefusal("space");
      this.#team.update((roster) => deleteSpace(roster, id, person, { originals, forwardings }));
      for (const original of originals) this.#sweeper.request(original.space);
    });
  }

  /**
   * Stores a change of a space. Nobody can open a space without members again, so that change is checked as a deletion is.
   * @type {(id: string, person: string, change: SpaceChange) => Promise<void>}
   */
  async changeSpace(id, person, change) {
    const store = () => this.#team.update((roster) => changeSpace(roster, id, person, change));
    const privacy = () => privacyOf(this.#team.roster, id, person);
    if (!privacy() || !abandonsSpace(this.#team.roster, id, person, change)) return store();
    const documents = await this.#documents();
    const stream = await this.#streams.ofSpace(id);
    await documents.planAbandonment(stream, this.#streams.listSpaces(), privacy, (hasShared) => {
      if (hasShared) throw sharedRefusal("leave");
      requireNoMove(this.#team.roster, id);
      store();
    });
  }

  /** @type {(space: string) => Promise<void>} Resolves when the provider has nothing of this space's deletions. */
  settle(space) {
    const result = this.#running.then(() => {
      const deleted = this.#team.roster.deletedSpaces?.find(({ id }) => id === space);
      return deleted ? this.#deleteSpace(deleted) : this.#deleteIn(space);
    });
    this.#running = Promise.allSettled([result]);
    return result;
  }

  /** @returns {Promise<void>} Settles each space. A failing space holds up no other. */
  async run() {
    const { spaces = [], deletedSpaces = [], deletions = [] } = this.#team.roster;
    const live = [HOME, ...spaces.map(({ id }) => id)].filter((id) => deletions.some(({ space }) => space === id));
    /** @type {unknown[]} */
    const errors = [];
    for (const id of [...deletedSpaces.map((space) => space.id), ...live])
      await this.#attempt(id).catch((error) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  /** @type {(space: string) => Promise<void>} As `settle`, with a growing pause after each failure. */
  async #attempt(space) {
    const { atMs = 0, pauseMs: lastMs = 0 } = this.#retries.get(space) ?? {};
    if (Date.now() < atMs) return;
    try {
      await this.settle(space);
      this.#retries.delete(space);
    } catch (error) {
      const isOutage = /** @type {{ code?: string }} */ (error).code === "admin/unreachable";
      const pauseMs = Math.min((isOutage ? 0 : 2 * lastMs) || FIRST_RETRY_MS, LAST_RETRY_MS);
      this.#retries.set(space, { atMs: Date.now() + pauseMs, pauseMs });
      throw error;
    }
  }

  /** @type {(space: DeletedSpace) => Promise<void>} */
  async #deleteSpace(space) {
    if (this.#erasedSpaces.has(space.id)) return;
    if (mayNeedRescue(space)) await this.#rescue(space);
    await this.#streams.deleteSpace(space.id);
    this.#erasedSpaces.add(space.id);
  }

  /** @type {(space: DeletedSpace) => Promise<void>} Resolves when no page that has left needs the space's stream. */
  async #rescue({ id, forwardings }) {
    const stream = await this.#streams.ofDeletedSpace(id);
    if (!stream) return;
    if (!forwardings)
      throw new Error(
        "A deleted space stays stored, because pages may have left it. Ask one of its members to open the wiki.",
      );
    await (await this.#documents()).rescue(stream, forwardings, () => this.#streams.listSpaces());
    // A backup that starts from now on has the copies.
    await this.#sweeper.afterBackups();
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
