/** Follows the outbox for all lists of one client. The worker says what has changed (`remuda::messages::unsent`). */
import { type EntryHold, listsPage } from "../held.js";
import type { Port } from "../page/port.js";
import type { Remuda } from "../page/remuda.js";
import type { AppendEvent, OutboxEntry } from "../types.js";

/** An entry of the outbox. It has no `content` if the device lacks its key. */
export interface OwnRow {
  outbox: OutboxEntry & { hold?: EntryHold };
  content?: Uint8Array;
  fingerprint?: number;
  createdAtMs?: number;
}

/** The result of `crate/wasm/client/src/unsent.rs`. A durable row comes once, without its content. */
export type OwnChange = OwnRow | { gone: bigint };

export interface OwnListener {
  lane: string;
  /** Takes all rows of the lane, after the first read and after each change. */
  onRows(rows: OwnRow[]): void;
  onError(thrown: unknown): void;
}

/** The part of the outbox that may have changed since the last read. */
type Stale = "nothing" | "new" | "all";

export class OwnMessages {
  /** By entry. */
  readonly #rows = new Map<bigint, OwnRow>();
  readonly #listeners = new Set<OwnListener>();
  /** The listeners that wait for their first rows. */
  readonly #new = new Set<OwnListener>();
  /** The worker that has given the rows. The next one gives them all again. */
  #generation = -1;
  #stale: Stale = "nothing";
  #isReading = false;

  static of(remuda: Remuda): OwnMessages {
    remuda.ownMessages ??= new OwnMessages(remuda);
    return remuda.ownMessages;
  }

  constructor(private readonly remuda: Remuda) {
    let counts = remuda.status.outbox;
    remuda.addEventListener("append", ({ detail }) => this.#takeEvent(detail));
    remuda.addEventListener("status", ({ detail }) => {
      const [{ queued, ...others }, before] = [detail.outbox, counts];
      counts = detail.outbox;
      const hasOthers = Object.entries(others).some(([state, count]) => count !== before[state as keyof typeof others]);
      // Dismissing a failed entry changes only the status, perhaps before the database has deleted it.
      if (hasOthers || queued < before.queued || this.#hasFailed()) this.#look("all");
      else if (queued > before.queued) this.#look("new");
    });
    for (const type of ["key", "outbox"]) remuda.addEventListener(type, () => this.#look("all"));
  }

  /** Calls `listener` until `signal` is aborted. */
  add(listener: OwnListener, signal: AbortSignal): void {
    if (signal.aborted) return;
    for (const set of [this.#listeners, this.#new]) {
      set.add(listener);
      signal.addEventListener("abort", () => set.delete(listener));
    }
    this.#look("nothing");
  }

  #hasFailed(): boolean {
    return [...this.#rows.values()].some(({ outbox }) => outbox.failure);
  }

  /** In a burst, the outbox can forget a durable entry before the next read. */
  #takeEvent({ entry, messageId, state, record }: AppendEvent): void {
    const row = this.#rows.get(entry);
    if (state === "durable" && row?.outbox.messageId === messageId) {
      this.#rows.set(entry, { ...row, outbox: { ...row.outbox, state, record, payload: null } });
      this.#tell(new Set([row.outbox.lane]));
    }
    this.#look(state === "queued" && !row ? "new" : "all");
  }

  #look(stale: Stale): void {
    if (stale === "all" || this.#stale === "nothing") this.#stale = stale;
    if (!this.#isReading) void this.#readAll();
  }

  async #readAll(): Promise<void> {
    this.#isReading = true;
    try {
      while (this.#listeners.size > 0 && (this.#stale !== "nothing" || this.#new.size > 0)) await this.#read();
    } catch (thrown) {
      this.#stale = "all";
      for (const listener of [...this.#listeners]) listener.onError(thrown);
    } finally {
      this.#isReading = false;
    }
  }

  async #read(): Promise<void> {
    const port: Port<"ownChanges"> = this.remuda.port;
    const waiting = [...this.#new];
    const stale = this.remuda.port.generation === this.#generation ? this.#stale : "all";
    this.#stale = "nothing";
    const changes = stale === "nothing" ? [] : await port.call("ownChanges", [stale === "new"]);
    const { generation } = this.remuda.port;
    const dropped = generation === this.#generation ? [] : [...this.#rows.keys()].map((gone) => ({ gone }));
    this.#generation = generation;
    const lanes = new Set<string | undefined>();
    for (const change of [...dropped, ...changes]) {
      const entry = "gone" in change ? change.gone : change.outbox.entry;
      const known = this.#rows.get(entry);
      lanes.add("gone" in change ? known?.outbox.lane : change.outbox.lane);
      if ("gone" in change) this.#rows.delete(entry);
      else if (change.content)
        this.#rows.set(entry, { ...change, outbox: { ...change.outbox, payload: change.content } });
      else this.#rows.set(entry, { ...(change.outbox.state === "durable" && known), ...change });
    }
    // This page may have started or stopped to list the entries that another page holds.
    for (const { outbox } of this.#rows.values()) if (outbox.hold) lanes.add(outbox.lane);
    for (const listener of waiting) if (this.#new.delete(listener)) lanes.add(listener.lane);
    this.#tell(lanes);
  }

  /** A list keeps a durable row itself, until it has read that place. */
  #tell(lanes: Set<string | undefined>): void {
    const { session } = this.remuda;
    const isListed = ({ outbox: { hold } }: OwnRow): boolean =>
      !hold || (hold.streamId === session.streamId && listsPage(session.hold, hold));
    const rows = [...this.#rows.values()].filter((row) => lanes.has(row.outbox.lane) && isListed(row));
    for (const [entry, { outbox }] of this.#rows) if (outbox.state === "durable") this.#rows.delete(entry);
    for (const listener of [...this.#listeners])
      if (lanes.has(listener.lane) && !this.#new.has(listener))
        listener.onRows(rows.filter(({ outbox }) => outbox.lane === listener.lane));
  }
}
