import { RemudaError } from "../common/error.js";
import { Alarm, serialized } from "../common/scheduling.js";
import type { Row, RowStore } from "./row-store.js";

const RETRY_MS = 2_000;

/** Keeps the stored rows of one document equal to the rows that it has in memory. */
export class Journal {
  /** Why the last write failed. It is retried. */
  error: RemudaError | null = null;
  readonly #stored = new Set<Row>();
  readonly #appends = new Map<Row, Promise<void>>();
  readonly #retry: Alarm;
  #generation: number;

  constructor(
    readonly store: RowStore,
    private readonly lane: string,
    private readonly owner: { signal: AbortSignal; isErased: boolean; rows(): Row[]; changed(): void },
  ) {
    this.#generation = store.table.generation;
    this.#retry = new Alarm(owner.signal, this.save);
  }

  /** Passes the stored rows to `take`, which must make them the owner's. Returns whether the document is marked as erased. */
  async load(take: (states: Row[], edits: Row[]) => void): Promise<boolean> {
    const [found, foundStates, isErased] = await this.store.readDocument(this.lane);
    const own = this.#ownIds;
    const edits = found.filter(({ id }) => !own.has(id));
    const states = foundStates.filter(({ id }) => !own.has(id));
    take(states, edits);
    for (const row of [...states, ...edits]) this.#stored.add(row);
    return isErased;
  }

  /** Deletes the edits of other tabs that the owner's rows include. */
  async replaceEdits(isIncluded: (row: Row) => boolean): Promise<void> {
    for (const row of await this.readOthers()) if (isIncluded(row)) this.#stored.add(row);
    this.save();
  }

  /** The stored edits of other tabs. */
  async readOthers(): Promise<Row[]> {
    // The owner may add or delete rows during the read.
    const before = this.#ownIds;
    const found = await this.store.read(this.lane, "edit");
    const after = this.#ownIds;
    return found.filter(({ id }) => !before.has(id) && !after.has(id));
  }

  get #ownIds(): Set<string> {
    return new Set([...this.owner.rows(), ...this.#stored].map(({ id }) => id));
  }

  has(row: Row): boolean {
    return !this.owner.isErased && this.#stored.has(row) && this.#generation === this.store.table.generation;
  }

  /** Writes the rows again if the database was opened anew, because it may have lost them. */
  check(): void {
    if (this.#generation !== this.store.table.generation && !this.error) this.save();
  }

  /** Stores edits now, without waiting for earlier writes. */
  append(rows: Row[]): void {
    if (this.owner.isErased) return;
    const written = this.#write(rows, []).then(() => {
      for (const row of rows) this.#appends.delete(row);
      this.save();
    });
    for (const row of rows) this.#appends.set(row, written);
  }

  /** Writes the new rows and deletes the replaced ones in one transaction. */
  readonly save = serialized(async () => {
    await Promise.all(this.#appends.values());
    const wanted = new Set(this.owner.isErased ? [] : this.owner.rows());
    const deleted = [...this.#stored].filter((row) => !wanted.has(row));
    if (this.#generation !== this.store.table.generation) this.#stored.clear();
    this.#generation = this.store.table.generation;
    const added = [...wanted].filter((row) => !this.#stored.has(row));
    if ((added.length + deleted.length === 0 || (await this.#write(added, deleted))) && this.error) {
      this.error = null;
      this.owner.changed();
    }
  });

  async #write(added: Row[], deleted: Row[]): Promise<boolean> {
    try {
      await this.store.write(this.lane, added, deleted);
      for (const row of added) this.#stored.add(row);
      for (const row of deleted) this.#stored.delete(row);
      return true;
    } catch (thrown) {
      this.error = RemudaError.from(thrown);
      if (!this.store.hasEnded) this.#retry.within(RETRY_MS);
      return false;
    } finally {
      this.owner.changed();
    }
  }
}
