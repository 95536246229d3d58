/** Makes a space's stream follow the roster. Work that is interrupted stays in the roster, and is repeated until it is done. */
import { admits, HOME, spaceOf } from "./spaces.mjs";

const RETRY_MS = 2_000;

export class Enforcer {
  #team;
  #stream;
  #space;
  /** @type {Promise<void> | undefined} */
  #running;
  /** @type {NodeJS.Timeout | undefined} */
  #retry;

  /**
   * @param {import("./team.mjs").Team} team
   * @param {import("remuda/admin").StreamAdmin} stream
   * @param {string} [space]
   */
  constructor(team, stream, space = HOME) {
    this.#team = team;
    this.#stream = stream;
    this.#space = space;
  }

  /** @type {(roster: import("./roster.mjs").Roster) => Pick<import("./roster.mjs").Space, "pending" | "key">} */
  #scope(roster) {
    return this.#space === HOME ? roster : spaceOf(roster, this.#space);
  }

  /** @returns {Promise<void>} Resolves when the provider enforces every stored change. */
  async settle() {
    while (this.#scope(this.#team.roster).pending) {
      this.#running ??= this.#apply().finally(() => {
        this.#running = undefined;
      });
      await this.#running.catch((error) => {
        clearTimeout(this.#retry);
        // The caller reports the cause.
        this.#retry = setTimeout(() => Promise.allSettled([this.settle()]), RETRY_MS).unref();
        throw error;
      });
    }
  }

  /** @returns {Promise<void>} */
  async #apply() {
    const [stream, { roster }] = [this.#stream, this.#team];
    const { pending } = this.#scope(roster);
    if (!pending) return;
    const { revision, admit, voidsGrants, generation } = pending;
    const admitted = new Set((await stream.members()).flatMap(({ user, isRemoved }) => (isRemoved ? [] : [user])));
    const leaving = roster.devices.filter((device) => admitted.has(device.id) && !admits(roster, this.#space, device));
    for (const { id } of leaving) await stream.removeMember(id);
    // A removal voids every grant too. One that an earlier attempt left unfinished is not in `leaving`.
    if (voidsGrants && leaving.length === 0) await stream.revokeGrants();
    const current = async () => Number((await stream.read()).stream.encryptionGeneration);
    while ((await current()) < generation) await stream.revokeGrants();
    const staying = roster.devices.filter((device) => admit.includes(device.id) && admits(roster, this.#space, device));
    for (const { id } of staying) await stream.addMember({ user: id });
    const key = { streamId: stream.streamId, generation: await current() };
    this.#team.update((stored) => {
      const now = this.#scope(stored);
      now.key = key;
      if (now.pending?.revision === revision) delete now.pending;
    });
  }
}
