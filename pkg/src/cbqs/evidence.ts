/** The failures that carry evidence. They are stored beside the user's keys, so signing out deletes them. */
import type { Failure } from "../common/failure.js";
import { bytesToHex } from "../common/hex.js";
import { userPrefix, withVaultStore } from "../keys/member-vault.js";
import type { Setup } from "./setup.js";

/** The first ones stay, so that a provider cannot displace evidence by causing more. */
const MAX_PER_CODE = 4;

type Proven = Failure & { evidence: Uint8Array<ArrayBuffer> };

export class EvidenceStore {
  readonly #setup: Setup;
  /** The failures that are not on the disk, by row name. */
  readonly #unstored = new Map<string, Proven>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Stores a failure once, however often the provider repeats it and however many tabs see it. */
  add(failure: Proven, isSignedOut: () => boolean): Promise<void> {
    const added = this.#turn.then(async () => {
      const { code, evidence } = failure;
      const name = `${code} ${bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", evidence)))}`;
      const hasRoom = (names: string[]): boolean =>
        !names.includes(name) && names.filter((it) => it.startsWith(`${code} `)).length < MAX_PER_CODE;
      if (hasRoom([...this.#unstored.keys()])) this.#unstored.set(name, failure);
      if (this.#setup.options.storage === "memory") return;
      await withVaultStore(async (store) => {
        if (hasRoom(await store.names(this.#prefix)) && !isSignedOut())
          await store.add(this.#prefix + name, { version: 1, failure });
      }, this.#setup.profile);
      this.#unstored.delete(name);
    });
    this.#turn = Promise.allSettled([added]);
    return added;
  }

  async list(): Promise<Proven[]> {
    await this.#turn;
    const all = new Map(this.#unstored);
    if (this.#setup.options.storage !== "memory")
      await withVaultStore(async (store) => {
        for (const name of await store.names(this.#prefix)) {
          const row = (await store.get(this.#prefix + name)) as { failure: Proven } | undefined;
          if (row) all.set(name, row.failure);
        }
      }, this.#setup.profile);
    return [...all.values()].sort((a, b) => a.atMs - b.atMs);
  }

  get #prefix(): string {
    const { database, user, streamId } = this.#setup.options;
    return `${userPrefix(database, user)}evidence:${streamId}:`;
  }
}
