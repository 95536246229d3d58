import { documentTable, UNCLAIMED } from "../cbqs/document-database.js";
import { hold, untilAborted } from "../runtime/locks.js";
import { type Row, RowStore, rowId } from "./row-store.js";
import type { Room } from "./types.js";

const store = new RowStore(documentTable, UNCLAIMED, true);

/**
 * Stores the edits that are made before the connection has said which user and stream they belong to.
 * They are filed under the page's path and the room. A Web Lock marks them as in use.
 */
export class UnclaimedEdits {
  readonly #lock = `remuda/yjs/${rowId()}`;
  readonly #released = new AbortController();
  readonly #name: string;
  readonly #rows: Row[] = [];
  readonly #writes: Promise<unknown>[] = [];
  /** Read while the worker starts. This also opens the database. */
  readonly #found: Promise<PromiseSettledResult<unknown[]>[]>;

  constructor(room: Room) {
    this.#name = JSON.stringify([globalThis.location?.pathname, room]);
    this.#found = Promise.allSettled([documentTable.keys([UNCLAIMED, "edit", this.#name])]);
  }

  async add(edit: Row): Promise<void> {
    const row = { ...edit, id: `${this.#lock} ${edit.id}` };
    const written = Promise.all([
      this.#rows.push(row) === 1 && hold(navigator.locks, this.#lock, {}, untilAborted(this.#released.signal)),
      store.write(this.#name, [row]),
    ]);
    this.#writes.push(written);
    await written;
  }

  /** The edits that an earlier page left. None if this browser has documents of another user or stream. */
  async claim(owner: string): Promise<Uint8Array[]> {
    const [found] = await this.#found;
    if (found?.status === "fulfilled" && found.value.length === 0) return [];
    if ((await documentTable.keys([])).some(([other]) => other !== owner && other !== UNCLAIMED)) return [];
    const rows = await store.read(this.#name, "edit");
    const { held = [] } = await navigator.locks.query();
    const left = rows.filter(({ id }) => !held.some(({ name }) => id.startsWith(`${name} `)));
    this.#rows.push(...left);
    return left.map(({ bytes }) => bytes);
  }

  /** Deletes the added and claimed edits, once their owner has stored them. */
  async clear(): Promise<void> {
    await Promise.allSettled(this.#writes.splice(0));
    if (this.#rows.length > 0) await store.write(this.#name, [], this.#rows.splice(0));
    this.release();
  }

  /** Lets another provider claim the edits. */
  release(): void {
    this.#released.abort();
  }
}
