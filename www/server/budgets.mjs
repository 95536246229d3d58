/** Watches how full each space's stream is. Nothing expires by default, and edits wait while a budget is full. */
import { HOME } from "./spaces.mjs";

/**
 * @import { StreamUsage } from "remuda/admin"
 * @import { Streams } from "./streams.mjs"
 * @import { Team } from "./team.mjs"
 */

const WARNING_PERCENT = 80;

/** @type {(usage: StreamUsage) => number} How much of its fullest budget a stream uses. */
function percentUsed({ recordBytes, snapshotBytes, archiveBytes, fileBytes, limitBytes, otherLimitBytes }) {
  const others = Math.max(snapshotBytes, archiveBytes, fileBytes);
  return Math.floor(Math.max((100 * recordBytes) / limitBytes, (100 * others) / otherLimitBytes));
}

export class Budgets {
  #team;
  #streams;
  /** @type {Map<string, number>} By space: the percentage, if it needs a warning. */
  #warnings = new Map();

  /**
   * @param {Team} team
   * @param {Streams} streams
   */
  constructor(team, streams) {
    this.#team = team;
    this.#streams = streams;
  }

  /** @type {(spaces: string[]) => number | undefined} The percentage of the fullest of these spaces, if it needs a warning. */
  fullest(spaces) {
    const percents = spaces.flatMap((id) => this.#warnings.get(id) ?? []);
    return percents.length > 0 ? Math.min(100, Math.max(...percents)) : undefined;
  }

  /** @type {() => Promise<void>} A failing space holds up no other. */
  async measure() {
    const ids = [HOME, ...(this.#team.roster.spaces ?? []).map(({ id }) => id)];
    /** @type {unknown[]} */
    const errors = [];
    for (const id of ids) await this.#measureSpace(id).catch((error) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  /** @type {(id: string) => Promise<void>} */
  async #measureSpace(id) {
    const stream = await this.#streams.ofSpace(id);
    const percent = percentUsed(await stream.usage());
    if (percent < WARNING_PERCENT) {
      this.#warnings.delete(id);
      return;
    }
    if (!this.#warnings.has(id))
      console.warn(`The stream ${stream.streamId} has used ${percent}% of a budget. Raise --budget-gib.`);
    this.#warnings.set(id, percent);
  }
}
