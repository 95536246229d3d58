/** Carries out the moves between spaces. A move stays in the roster until it is done, so it outlasts a restart. */
import { refusal } from "./refusal.mjs";
import { noteArrival } from "./shared-pages.mjs";
import { newId, requireEditor, roleIn } from "./spaces.mjs";

/**
 * @import { MoveInfo, MoveState } from "../wiki/service.js"
 * @import { Documents } from "./bundle.js"
 * @import { Move, Roster } from "./roster.mjs"
 * @import { Streams } from "./streams.mjs"
 * @import { Sweeper } from "./sweeper.mjs"
 * @import { Team } from "./team.mjs"
 */

/** A dialog asks for its move's outcome within seconds. */
const KEPT_OUTCOMES = 1_000;
const FIRST_RETRY_MS = 2_000;
/** Each attempt uses up lanes, so a lasting failure is retried rarely. */
const LAST_RETRY_MS = 3_600_000;

/** @type {(roster: Roster, person: string) => MoveInfo[]} The person's unfinished moves. */
export function describeMoves(roster, person) {
  const own = roster.moves?.filter((move) => move.person === person && roleIn(roster, move.from, person)) ?? [];
  return own.filter((move) => !move.isStopped).map(({ id, from, page, error = null }) => ({ id, from, page, error }));
}

export class Mover {
  #team;
  #streams;
  #documents;
  #sweeper;
  #isRunning = false;
  /** @type {string[]} The last moves that have moved their page. */
  #succeeded = [];
  /** @type {Map<string, { atMs: number, pauseMs: number }>} */
  #retries = new Map();

  /**
   * @param {Team} team
   * @param {Streams} streams
   * @param {() => Promise<Documents>} documents
   * @param {Pick<Sweeper, "finishMove">} sweeper
   */
  constructor(team, streams, documents, sweeper) {
    this.#team = team;
    this.#streams = streams;
    this.#documents = documents;
    this.#sweeper = sweeper;
  }

  /** @type {(wanted: Omit<Move, "id">) => string} Returns the move's id. Asking again retries the same move at once. */
  add(wanted) {
    const { person, from, to, page } = wanted;
    return this.#team.update((roster) => {
      requireEditor(roster, from, person);
      requireEditor(roster, to, person);
      if (from === to) throw refusal(400, "The page is in this space already. Choose another one.");
      roster.moves ??= [];
      const earlier = roster.moves.filter((it) => it.from === from && it.page === page);
      const rival = earlier.find((it) => it.to !== to && !it.isStopped);
      if (rival && !rival.error) throw refusal(409, "This page is already moving to another space.");
      if (rival) this.#stop(rival);
      const known = earlier.find((it) => it.to === to);
      const id = known?.id ?? newId();
      roster.moves = [...roster.moves.filter((it) => it !== known), { id, ...wanted }];
      this.#retries.delete(id);
      return id;
    });
  }

  /** @type {(id: string) => MoveState} Only the members who have asked for a move know its id. */
  stateOf(id) {
    const move = this.#team.roster.moves?.find((it) => it.id === id);
    if (move && !move.isStopped) return { state: "moving", error: move.error ?? null };
    return { state: this.#succeeded.includes(id) ? "moved" : "ended", error: null };
  }

  /** @type {(id: string, person: string) => void} The pages that have moved stay in their new space. */
  giveUp(id, person) {
    this.#team.update(({ moves = [] }) => {
      for (const move of moves) if (move.id === id && move.person === person) this.#stop(move);
    });
  }

  /** @type {(move: Move) => void} Changes `move`. */
  #stop(move) {
    move.isStopped = true;
    this.#retries.delete(move.id);
  }

  /** @returns {Promise<void>} Runs the due moves in turn, because their pages can overlap. */
  async run() {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (let move = this.#next(); move; move = this.#next()) await this.#attempt(move);
    } finally {
      this.#isRunning = false;
    }
  }

  /** @returns {Move | undefined} */
  #next() {
    return this.#team.roster.moves?.find(({ id }) => (this.#retries.get(id)?.atMs ?? 0) <= Date.now());
  }

  /** @type {(move: Move) => Promise<void>} */
  async #attempt(move) {
    const { id, from, to } = move;
    /** @type {(page: string, copy: string) => void} */
    const onCopied = (page, copy) =>
      this.#team.update((roster) => {
        noteArrival(roster, move, page, copy);
        const { shares = [] } = roster;
        for (const share of shares.filter((it) => it.space === from && it.page === page)) {
          // A link that the member has not seen must not publish the edits of the new space.
          const isNamed = move.shares ? move.shares.includes(share.id) : page === move.page;
          if (isNamed) Object.assign(share, { space: to, page: copy, moves: (share.moves ?? 0) + 1 });
          else share.isEnded = true;
        }
      });
    const isStopped = () => Boolean(this.#team.roster.moves?.find((it) => it.id === id)?.isStopped);
    try {
      const source = await this.#streams.ofSpace(from);
      const target = await this.#streams.ofSpace(to);
      const hasMoved = await (await this.#documents()).move(source, target, {
        id,
        page: move.page,
        onCopied,
        isStopped,
      });
      await this.#sweeper.finishMove(move);
      if (hasMoved) this.#succeeded = [...this.#succeeded.slice(-KEPT_OUTCOMES), id];
      this.#forget(id);
    } catch (thrown) {
      const { message, code } = /** @type {Error & { code?: string }} */ (thrown);
      const lastMs = code === "admin/unreachable" ? 0 : (this.#retries.get(id)?.pauseMs ?? 0);
      const pauseMs = Math.min(2 * lastMs || FIRST_RETRY_MS, LAST_RETRY_MS);
      this.#retries.set(id, { atMs: Date.now() + pauseMs, pauseMs });
      if (message !== move.error) console.error("A page has not moved yet. The wiki keeps trying.", thrown);
      this.#team.update(({ moves = [] }) => {
        for (const stored of moves) if (stored.id === id) stored.error = message;
      });
    }
  }

  /** @type {(id: string) => void} */
  #forget(id) {
    this.#retries.delete(id);
    this.#team.update((roster) => {
      roster.moves = roster.moves?.filter((move) => move.id !== id) ?? [];
    });
  }
}
