/** The inbox's rows on this device. Each stored state is current as of the stored cursor. No row has any content. */

import type { LaneState, News } from "../cbqs/conversation/lane-poll.js";
import type { Session } from "../cbqs/session.js";
import type { Table } from "../keys/user-store.js";

const CURSOR = "cursor";

/** `state` is null for a lane that the provider must be asked about. */
interface StateRow {
  version: 1;
  state: LaneState | null;
}

interface MarkRow {
  version: 1;
  position: string;
}

const stateName = (lane: string): string => `lane:${lane}`;
/** A lane's name outlasts a recovery, and its id does not. */
const markName = (name: string): string => `mark:${name}`;

export class InboxStore {
  readonly #table: Table;

  constructor(private readonly session: Session) {
    this.#table = session.table("inbox");
  }

  /** Both come from one transaction. */
  async states(lanes: string[]): Promise<{ cursor: string | null; states: (LaneState | null)[] }> {
    const [first, ...rows] = await this.#table.getAll<StateRow & { cursor: string }>([CURSOR, ...lanes.map(stateName)]);
    return { cursor: first?.cursor ?? null, states: rows.map((row) => row?.state ?? null) };
  }

  /** It also stores the news of other lanes, because another inbox may use the same cursor for them. */
  async take({ cursor, isReset, rows, begun }: News): Promise<void> {
    const names = isReset ? await this.#table.names() : begun.map(stateName);
    const states = new Map<string, LaneState | null>(
      names.filter((it) => it.startsWith("lane:")).map((it) => [it, null]),
    );
    for (const state of rows) states.set(stateName(state.lane), state);
    const written = [...states].map(([name, state]): [string, StateRow] => [name, { version: 1, state }]);
    await this.#table.putAll([...written, [CURSOR, { version: 1, cursor }]]);
  }

  /** The positions that the user has marked on this device, also in the streams that this one has replaced. */
  async marks(names: string[]): Promise<string[]> {
    const { session } = this;
    const tables = [this.#table, ...(session.formers ?? []).map(({ streamId }) => session.table("inbox", streamId))];
    const found = await Promise.all(tables.map((table) => table.getAll<MarkRow>(names.map(markName))));
    return names.map(
      (_, at) =>
        found
          .map((rows) => rows[at]?.position ?? "")
          .sort()
          .at(-1) as string,
    );
  }

  putMark(name: string, position: string): Promise<void> {
    return this.#table.put(markName(name), { version: 1, position } satisfies MarkRow);
  }
}
