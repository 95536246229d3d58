/** The inbox's rows on this device. No row has any content. */

import type { Session } from "../cbqs/page/session.js";
import type { Table } from "../keys/user-store.js";

const STATES = "states";

interface MarkRow {
  version: 1;
  position: string;
}

/** A lane's name outlasts a recovery, and its id does not. */
const markName = (name: string): string => `mark:${name}`;

export class InboxStore {
  readonly #table: Table;

  constructor(private readonly session: Session) {
    this.#table = session.table("inbox");
  }

  /** The provider's last word on each lane, as the rules have written it. */
  async states(): Promise<Uint8Array> {
    return (await this.#table.get<Uint8Array>(STATES)) ?? new Uint8Array();
  }

  putStates(states: Uint8Array): Promise<void> {
    return this.#table.put(STATES, states);
  }

  /** The positions that the user has marked on this device, also in the streams that this one has replaced. */
  async marks(names: string[]): Promise<(string | undefined)[]> {
    const { session } = this;
    const tables = [this.#table, ...(session.formers ?? []).map(({ streamId }) => session.table("inbox", streamId))];
    const found = await Promise.all(tables.map((table) => table.getAll<MarkRow>(names.map(markName))));
    const latest = (at: number): string | undefined =>
      found
        .flatMap((rows) => rows[at]?.position ?? [])
        .sort()
        .at(-1);
    return names.map((_, at) => latest(at));
  }

  putMark(name: string, position: string): Promise<void> {
    return this.#table.put(markName(name), { version: 1, position } satisfies MarkRow);
  }
}
