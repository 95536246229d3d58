/** The failures that carry evidence. They are stored beside the user's keys, so signing out deletes them. */
import type { Failure } from "../../common/failure.js";
import { bytesToHex } from "../../common/hex.js";
import type { Table } from "../../keys/user-store.js";

/** The first ones stay, so that a provider cannot displace evidence by causing more. */
const MAX_PER_CODE = 4;

type Proven = Failure & { evidence: Uint8Array<ArrayBuffer> };

export class EvidenceStore {
  /** The failures that are not in the table, by row name. */
  readonly #unstored = new Map<string, Proven>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(private readonly table: Table) {}

  /** Stores a failure once, however often the provider repeats it and however many tabs see it. */
  add(failure: Proven, isSignedOut: () => boolean): Promise<void> {
    const added = this.#turn.then(async () => {
      const { code, evidence } = failure;
      const name = `${code} ${bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", evidence)))}`;
      const hasRoom = (names: string[]): boolean =>
        !names.includes(name) && names.filter((it) => it.startsWith(`${code} `)).length < MAX_PER_CODE;
      if (hasRoom([...this.#unstored.keys()])) this.#unstored.set(name, failure);
      if (hasRoom(await this.table.names()) && !isSignedOut()) await this.table.add(name, { version: 1, failure });
      this.#unstored.delete(name);
    });
    this.#turn = Promise.allSettled([added]);
    return added;
  }

  async list(): Promise<Proven[]> {
    await this.#turn;
    const all = new Map(this.#unstored);
    for (const name of await this.table.names()) {
      const row = await this.table.get<{ failure: Proven }>(name);
      if (row) all.set(name, row.failure);
    }
    return [...all.values()].sort((a, b) => a.atMs - b.atMs);
  }
}
