/**
 * Erases the originals of moved pages: after each move, after the server's start, and when a browser asks.
 * A browser asks after it has brought a move that a restore had undone, or a file that was late for its page's move.
 */
import { setTimeout as pause } from "node:timers/promises";
import { isBackingUp } from "./running-backups.mjs";
import { HOME } from "./spaces.mjs";

/**
 * @import { Documents } from "./bundle.js"
 * @import { Obstacle } from "./originals.js"
 * @import { Roster } from "./roster.mjs"
 * @import { Streams } from "./streams.mjs"
 * @import { Team } from "./team.mjs"
 * @import { TreeStore } from "./trees.js"
 */

const BACKUP_POLL_MS = 500;
const FIRST_RETRY_MS = 5_000;
/** An attempt can use up lanes, so a lasting failure is retried rarely. */
const LAST_RETRY_MS = 3_600_000;

/** @type {(roster: Roster) => string[]} */
const spacesOf = ({ spaces = [] }) => [HOME, ...spaces.map(({ id }) => id)];

/** @type {(team: Team) => TreeStore} */
export const treeStoreOf = (team) => ({
  get: (streamId) => team.roster.trees?.[streamId],
  set: (streamId, state) =>
    team.update((roster) => {
      roster.trees = { ...roster.trees, [streamId]: state };
    }),
});

/** @type {(roster: Roster, spaces: string[]) => Record<string, number>} The generation of each tree, once it is known. */
export function describeTrees(roster, spaces) {
  const generations = spaces.flatMap((id) => {
    const scope = id === HOME ? roster : roster.spaces?.find((space) => space.id === id);
    const tree = scope?.key && roster.trees?.[scope.key.streamId];
    return tree ? [[id, tree.generation]] : [];
  });
  return Object.fromEntries(generations);
}

export class Sweeper {
  #team;
  #streams;
  #documents;
  #data;
  /** @type {Map<string, { atMs: number, pauseMs: number }>} The next sweep of each space. One without an entry is due. */
  #schedule = new Map();

  /**
   * @param {Team} team
   * @param {Streams} streams
   * @param {() => Promise<Documents>} documents
   * @param {string} data The data folder.
   */
  constructor(team, streams, documents, data) {
    this.#team = team;
    this.#streams = streams;
    this.#documents = documents;
    this.#data = data;
  }

  /** @type {(space: string) => void} */
  request(space) {
    this.#schedule.delete(space);
  }

  /** @type {(move: { id: string, from: string, to: string }) => Promise<void>} Throws unless the move's originals are erased. */
  async finishMove({ id, from, to }) {
    const obstacle = (await this.#sweep(from, to)).find(({ move }) => move === id);
    if (obstacle) throw obstacle.error;
  }

  /** @returns {Promise<void>} Resolves when no backup is running. */
  async afterBackups() {
    while (isBackingUp(this.#data)) await pause(BACKUP_POLL_MS);
  }

  /** @returns {Promise<void>} Calls must not overlap. */
  async run() {
    for (const space of spacesOf(this.#team.roster)) {
      const { atMs = 0, pauseMs: lastMs = 0 } = this.#schedule.get(space) ?? {};
      if (atMs > Date.now()) continue;
      this.#schedule.set(space, { atMs: Infinity, pauseMs: 0 });
      const [obstacle] = await this.#sweep(space, HOME).catch((error) => [{ error }]);
      if (!obstacle) continue;
      if (lastMs === 0) console.error("A moved page is not erased yet. The wiki keeps trying.", obstacle.error);
      const pauseMs = Math.min(2 * lastMs || FIRST_RETRY_MS, LAST_RETRY_MS);
      if (this.#schedule.has(space)) this.#schedule.set(space, { atMs: Date.now() + pauseMs, pauseMs });
    }
  }

  /** @type {(space: string, likely: string) => Promise<Obstacle[]>} The search for a copy starts in the `likely` space. */
  async #sweep(space, likely) {
    const spaces = this.#streams.listSpaces(likely);
    const documents = await this.#documents();
    return documents.eraseOriginals(await spaces.streamOf(space), spaces, () => this.afterBackups());
  }
}
