/** The inbox's rows on this device. Each stored state is current as of the stored cursor. No row has any content. */

import type { LaneState, News } from "../cbqs/messages/conversation/lane-poll.js";
import { rightsOf } from "../cbqs/page/access.js";
import type { Session } from "../cbqs/page/session.js";
import { earlier } from "../common/place.js";
import type { Table } from "../keys/user-store.js";

const CURSOR = "cursor";
const STATE = "lane:";

/** `state` is null for a lane that the provider must be asked about. */
interface StateRow {
  version: 1;
  state: LaneState | null;
}

interface MarkRow {
  version: 1;
  position: string;
}

const stateName = (lane: string): string => STATE + lane;
/** A lane's name outlasts a recovery, and its id does not. */
const markName = (name: string): string => `mark:${name}`;

/** Tells whether a grant has a lane. Null if it has every lane. */
export function grantedBy(grant: Uint8Array): ((lane: string) => boolean) | null {
  const { lanes } = rightsOf("", grant);
  const granted = new Set(lanes);
  return lanes === "all" ? null : (lane) => granted.has(lane);
}

/** The earlier place and the earlier version of two cursors. */
function earlierCursor(one: string, other: string): string {
  const [place = "", version] = one.split(".");
  const [otherPlace = "", otherVersion] = other.split(".");
  return `${earlier(place, otherPlace)}.${Math.min(Number(version), Number(otherVersion))}`;
}

export class InboxStore {
  readonly #table: Table;
  /** This inbox stores the news after this cursor. It is null until the device has a cursor. */
  #since: string | null | undefined;
  #checkedGrant: Uint8Array | undefined;

  constructor(private readonly session: Session) {
    this.#table = session.table("inbox");
  }

  /** Both come from one transaction. */
  async states(lanes: string[]): Promise<{ cursor: string | null; states: (LaneState | null)[] }> {
    const [first, ...rows] = await this.#table.getAll<StateRow & { cursor: string }>([CURSOR, ...lanes.map(stateName)]);
    const cursor = first?.cursor ?? null;
    if (this.#since === undefined) this.#since = cursor;
    return { cursor, states: rows.map((row) => row?.state ?? null) };
  }

  /** It also stores the news of other lanes, because another inbox may use the same cursor for them. */
  async take(news: News): Promise<void> {
    const { store, streamId } = this.session;
    await store.exclusively(`remuda/inbox/${store.id}${streamId}`, () => this.#write(news));
    this.#since = news.cursor;
  }

  async #write({ cursor: latest, isReset, rows, begun }: News): Promise<void> {
    const cursor = isReset ? latest : await this.#reachedBy(latest);
    const names = isReset ? await this.#table.names() : [...begun.map(stateName), ...(await this.#outsideGrant())];
    const states = new Map<string, LaneState | null>(
      names.filter((it) => it.startsWith(STATE)).map((it) => [it, null]),
    );
    for (const state of rows) states.set(stateName(state.lane), state);
    const written = [...states].map(([name, state]): [string, StateRow] => [name, { version: 1, state }]);
    await this.#table.putAll([...written, [CURSOR, { version: 1, cursor }]]);
  }

  /** A slower tab may have stored older states. The cursor must then stay behind the news that it has overwritten. */
  async #reachedBy(latest: string): Promise<string> {
    const stored = (await this.#table.get<{ cursor: string }>(CURSOR))?.cursor;
    if (!stored) return latest;
    const isContinued = this.#since && earlierCursor(this.#since, stored) === this.#since;
    return isContinued ? latest : earlierCursor(stored, latest);
  }

  /** The cursor passes the news of a lane that the grant lacks. Its state is therefore dropped, once for each grant. */
  async #outsideGrant(): Promise<string[]> {
    const { grant } = this.session;
    const isGranted = grant === this.#checkedGrant ? null : grantedBy(grant);
    this.#checkedGrant = grant;
    if (!isGranted) return [];
    return (await this.#table.names()).filter((name) => !isGranted(name.slice(STATE.length)));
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
