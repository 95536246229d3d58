/** The inbox's rows on this device. No row has any content. */

import type { Remuda } from "../cbqs/page/remuda.js";
import type { Table } from "../keys/user-store.js";

const STATES = "states";
/** Tells the other inboxes of one client. */
const MARKED = "inbox-mark";

interface MarkRow {
  version: 1;
  position: string;
}

/** A lane's name outlasts a recovery, and its id does not. */
const markName = (name: string): string => `mark:${name}`;

export class InboxStore {
  readonly #table: Table;
  #tabs: BroadcastChannel | null = null;

  constructor(private readonly remuda: Remuda) {
    this.#table = remuda.session.table("inbox");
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
    const { session } = this.remuda;
    const tables = [this.#table, ...(session.formers ?? []).map(({ streamId }) => session.table("inbox", streamId))];
    const found = await Promise.all(tables.map((table) => table.getAll<MarkRow>(names.map(markName))));
    const latest = (at: number): string | undefined =>
      found
        .flatMap((rows) => rows[at]?.position ?? [])
        .sort()
        .at(-1);
    return names.map((_, at) => latest(at));
  }

  async putMark(name: string, position: string): Promise<void> {
    await this.#table.put(markName(name), { version: 1, position } satisfies MarkRow);
    this.remuda.dispatchEvent(new CustomEvent(MARKED, { detail: name }));
    this.#tabs?.postMessage(name);
  }

  /** Calls `marked` with a lane's name after an inbox in any tab has stored its mark. */
  watchMarks(marked: (name: string) => void, signal: AbortSignal): void {
    const { identity, session } = this.remuda;
    this.#tabs = session.store.channel(`remuda/inbox/${identity}/${session.streamId}`);
    this.#tabs?.addEventListener("message", ({ data }) => marked(data));
    this.remuda.addEventListener(MARKED, (event) => marked((event as CustomEvent<string>).detail), { signal });
    signal.addEventListener("abort", () => {
      this.#tabs?.close();
      this.#tabs = null;
    });
  }
}
