/** Makes the stream follow the roster. Work that is interrupted stays in the roster, and is repeated until it is done. */
import { hasAccess } from "./roster.mjs";

const RETRY_MS = 2_000;

export class Enforcer {
  #team;
  #stream;
  /** @type {Promise<void> | undefined} */
  #running;
  /** @type {NodeJS.Timeout | undefined} */
  #retry;

  /**
   * @param {import("./team.mjs").Team} team
   * @param {import("remuda/admin").StreamAdmin} stream
   */
  constructor(team, stream) {
    this.#team = team;
    this.#stream = stream;
  }

  /** @returns {Promise<void>} Resolves when the provider enforces every stored change. */
  async settle() {
    while (this.#team.roster.pending) {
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
    const { revision, admit, voidsGrants, generation } = /** @type {import("./roster.mjs").Pending} */ (roster.pending);
    const admitted = new Set((await stream.members()).flatMap(({ user, isRemoved }) => (isRemoved ? [] : [user])));
    const leaving = roster.devices.filter((device) => admitted.has(device.id) && !hasAccess(roster, device));
    for (const { id } of leaving) await stream.removeMember(id);
    // A removal voids every grant too. One that an earlier attempt left unfinished is not in `leaving`.
    if (voidsGrants && leaving.length === 0) await stream.revokeGrants();
    const current = async () => Number((await stream.read()).stream.encryptionGeneration);
    while ((await current()) < generation) await stream.revokeGrants();
    const staying = roster.devices.filter((device) => admit.includes(device.id) && hasAccess(roster, device));
    for (const { id } of staying) await stream.addMember({ user: id });
    const key = { streamId: stream.streamId, generation: await current() };
    this.#team.update((now) => {
      now.key = key;
      if (now.pending?.revision === revision) delete now.pending;
    });
  }
}
