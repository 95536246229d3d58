import { UNCLAIMED } from "../documents/database.js";
import { type Rescued, rescue, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import { documentTable } from "../documents/table.js";
import { hold, untilAborted } from "../runtime/locks.js";
import type { Document } from "./document.js";
import { Alarm } from "./scheduling.js";
import type { Room } from "./types.js";
import { isUpdate, merge } from "./updates.js";

const RETRY_MS = 2_000;
const unclaimed = new RowStore(documentTable, UNCLAIMED, true);

/**
 * Stores the edits that the journal cannot: those of an unloading page, and those made before the connection has said
 * whose they are. The latter are filed under the page's path and the room, and a Web Lock marks them as in use.
 */
export class SafetyNet {
  readonly #lock = `remuda/yjs/${rowId()}`;
  readonly #released = new AbortController();
  readonly #name: string;
  readonly #rows: Row[] = [];
  /** The rows whose write failed. */
  readonly #unwritten: Row[] = [];
  readonly #retry = new Alarm(this.#released.signal, () => this.#write(this.#unwritten.splice(0)));
  #hasFailed = false;
  readonly #writes: Promise<unknown>[] = [];
  /** Read while the worker starts, which also opens the database. */
  readonly #mayHaveRows: Promise<unknown>;

  constructor(
    private readonly document: Document,
    room: Room,
  ) {
    this.#name = JSON.stringify([globalThis.location?.pathname, room]);
    // After an error, `recover` reads again and reports it.
    this.#mayHaveRows = documentTable.keys([UNCLAIMED, "edit", this.#name]).then(({ length }) => length, Boolean);
    globalThis.addEventListener?.("pagehide", () => this.#rescue(), { signal: document.signal });
  }

  add(edit: Row): void {
    const row = { ...edit, id: `${this.#lock} ${edit.id}` };
    if (this.#rows.push(row) === 1) {
      const held = hold(navigator.locks, this.#lock, {}, untilAborted(this.#released.signal));
      this.#writes.push(held.catch((thrown: unknown) => this.document.report(thrown)));
    }
    this.#write([row]);
  }

  /** Gives the loaded document what earlier pages left, and deletes that once the document has stored it. */
  async recover(store: RowStore): Promise<void> {
    const { document } = this;
    const { owner, table } = store;
    const own = (name: string): Rescued[] => rescued(name).filter((it) => !store.mayBeForeign(it));
    const [found, early] = table === documentTable ? [own(owner + document.lane), own(UNCLAIMED + this.#name)] : [];
    const isOnlyOwner = async (): Promise<boolean> =>
      (await table.keys([])).every(([other]) => other === owner || other === UNCLAIMED);
    if (early && (early.length > 0 || (await this.#mayHaveRows)) && (await isOnlyOwner())) {
      const rows = await new RowStore(table, UNCLAIMED, true, document.hub?.remuda).read(this.#name, "edit");
      const { held = [] } = await navigator.locks.query();
      for (const row of rows.filter(({ id }) => !held.some(({ name }) => id.startsWith(`${name} `))))
        early.push({ bytes: row.bytes, remove: () => this.#rows.push(row) });
      found?.push(...early);
    }
    for (const { bytes } of found ?? []) if (isUpdate(bytes)) document.adopt(bytes);
    const clear = async (): Promise<void> => {
      await Promise.allSettled([...this.#writes, document.until(() => document.isStored)]);
      for (const { remove } of found ?? []) remove();
      if (this.#rows.length > 0) await unclaimed.write(this.#name, [], this.#rows.splice(0));
      this.release();
    };
    clear().catch((thrown: unknown) => document.report(thrown));
  }

  /** Lets another provider claim the edits. */
  release(): void {
    this.#released.abort();
  }

  /** A failed write is repeated until the journal takes over. */
  #write(rows: Row[]): void {
    if (this.document.journal) return;
    const failed = (thrown: unknown): void => {
      if (!this.#hasFailed) this.document.report(thrown);
      this.#hasFailed = true;
      this.#unwritten.push(...rows);
      this.#retry.within(RETRY_MS);
    };
    this.#writes.push(unclaimed.write(this.#name, rows).catch(failed));
  }

  #rescue(): void {
    const { hub, lane, journal, edits, isStored } = this.document;
    // WebCrypto is asynchronous, so nothing can be encrypted now.
    if (isStored || (hub && (hub.store.isEncrypted || hub.store.table !== documentTable || hub.store.hasEnded))) return;
    const updates = edits.rows.filter((row) => !journal?.has(row)).map(({ bytes }) => bytes);
    const store = hub?.store ?? unclaimed;
    rescue(store.owner + (hub ? lane : this.#name), merge(updates), store.unconfirmedAtMs);
  }
}
