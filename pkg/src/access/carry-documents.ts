/** Moves a browser's stored documents to a successor stream, as edits. A document sends those that the stream lacks. */

import { rightsOf } from "../cbqs/access.js";
import type { Remuda } from "../cbqs/remuda.js";
import { unpack, updatesOf } from "../documents/content.js";
import { laneOfRescued, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import { rescuedIds } from "../keys/document-rows.js";
import { shareEdits } from "./held-rows.js";
import { DERIVED, laneId } from "./lineage.js";
import type { AccessAnswer } from "./types.js";

export class StoredDocuments {
  readonly #old: RowStore;

  constructor(
    private readonly remuda: Remuda,
    { context, streamId, dataKeys, keyGrant }: AccessAnswer,
  ) {
    this.#old = RowStore.confirmed(remuda, `${context}:${streamId}`, Boolean(dataKeys ?? keyGrant));
  }

  async lanes(): Promise<string[]> {
    const [edited, stored] = await Promise.all([this.editedLanes(), this.#old.lanesWith("state")]);
    return [...new Set([...edited, ...stored])];
  }

  async editedLanes(): Promise<string[]> {
    const unloaded = rescuedIds(this.#old.owner).map(laneOfRescued);
    return [...new Set([...(await this.#old.lanesWithEdits()), ...unloaded])];
  }

  /** The old rows are deleted only after the new ones are stored. Two tabs may both carry them, which does no harm. */
  async carry(lane: string, nonce: string): Promise<void> {
    const edits = await this.#old.read(lane, "edit");
    const states = await this.#old.read(lane, "state");
    const unloaded = await rescued(this.#old.owner + lane);
    if (edits.length + states.length + unloaded.length === 0) return;
    const { user, grant } = this.remuda.session;
    const canAppend = rightsOf(user, grant).verbs.includes("APPEND");
    const edit = (bytes: Uint8Array, isCarried: boolean, isPainted = false): Row => ({
      id: rowId(),
      kind: "edit",
      bytes,
      isCarried,
      // A reader's copy is shown as unverified, and is never sent. Its own edits stay unsaved until it may write again.
      isPainted: isPainted || (isCarried && !canAppend),
      laneNonce: DERIVED + nonce,
    });
    const verified = updatesOf(states.flatMap(({ bytes }) => unpack(bytes)));
    const rows = [
      ...verified.map((update) => edit(update, true)),
      ...edits.map((row) =>
        row.isUnaccepted ? row : edit(row.bytes, Boolean(row.isLost || row.isCarried), row.isPainted),
      ),
      ...unloaded.map(({ bytes }) => edit(bytes, false)),
    ];
    const successor = laneId(this.remuda.session.streamId, nonce);
    await RowStore.confirmed(this.remuda).write(successor, rows);
    shareEdits(this.remuda, successor, rows);
    await this.#old.write(lane, [], [...edits, ...states]);
    for (const { remove } of unloaded) remove();
  }
}
