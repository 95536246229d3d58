/** The edits and queued files of an unconfirmed page. They lie beside the user's own, where no sender looks. */

import type { Remuda } from "../cbqs/remuda.js";
import { encode, UPDATE } from "../documents/message.js";
import { rescued } from "../documents/rescued-edits.js";
import { documentChannel, type Row, RowStore, rowId } from "../documents/row-store.js";
import { RELEASE_4 } from "./held-pages.js";

const LANE_DIGITS = 64;

/** An open tab would otherwise get stored edits from their copy in the outbox, take them for a stranger's, and call them saved. */
export function shareEdits(remuda: Remuda, lane: string, rows: Row[]): void {
  const tabs = documentChannel(remuda, lane);
  for (const { bytes, isPainted, isCarried, isLost } of rows)
    if (!isPainted && !isCarried && !isLost) tabs?.postMessage(encode(UPDATE, [], bytes));
  tabs?.close();
}

export class HeldRows {
  readonly #store: RowStore;
  /** It has the entries of queued files under the id of their stream. */
  readonly #files: RowStore;

  /** `remuda` is a client of the page's stream. */
  constructor(
    private readonly remuda: Remuda,
    private readonly page: string,
  ) {
    this.#store = RowStore.confirmed(remuda);
    this.#files = RowStore.confirmed(remuda, "files");
  }

  /** Stores the edits that the page left in localStorage when it unloaded. */
  async recoverUnloaded(): Promise<void> {
    const { page } = this;
    for (const { name, bytes, remove } of await rescued(this.#store.owner + page)) {
      await this.#store.write(name.slice(0, LANE_DIGITS), [{ id: rowId(), kind: "disputed", page, bytes }]);
      await remove();
    }
  }

  /** By lane. */
  async edits(): Promise<Map<string, Row[]>> {
    const edits = new Map<string, Row[]>();
    for (const lane of await this.#store.lanesWith("disputed")) {
      const rows = await this.#read(this.#store, lane);
      if (rows.length > 0) edits.set(lane, rows);
    }
    return edits;
  }

  files(): Promise<Row[]> {
    return this.#read(this.#files, this.remuda.session.streamId);
  }

  /** Makes the edits and queued files the user's own, or deletes them. Returns whether there were any. */
  async settle(isOwn: boolean): Promise<boolean> {
    const { remuda } = this;
    const settle = (store: RowStore, lane: string, rows: Row[]): Promise<void> =>
      store.write(lane, isOwn ? rows.map(({ page: _, ...row }) => ({ ...row, kind: "edit" })) : [], rows);
    const edits = await this.edits();
    for (const [lane, rows] of edits) {
      await settle(this.#store, lane, rows);
      if (isOwn) shareEdits(remuda, lane, rows);
    }
    const files = await this.files();
    if (files.length > 0) await settle(this.#files, remuda.session.streamId, files);
    return edits.size + files.length > 0;
  }

  async #read(store: RowStore, lane: string): Promise<Row[]> {
    const rows = await store.read(lane, "disputed");
    return rows.filter(({ page }) => (page ? page === this.page : this.page.startsWith(RELEASE_4)));
  }
}
