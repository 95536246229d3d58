import * as Y from "yjs";
import type { Place } from "../cbqs/snapshots.js";
import { NEVER, type PlaceKey, placeKey } from "../common/place.js";
import { type Row, rowId } from "../documents/row-store.js";
import { findConflict, Move } from "./conflicts.js";
import type { Replica } from "./replica.js";
import { contains, encodeState, isEqual, merge, waitingDeletions } from "./updates.js";

/** The provisional record that has an edit, and the whole update of that record. */
export type Sent = { place: PlaceKey; update: Uint8Array };

/** An update that the document shows and that no verified record holds yet. */
export interface Edit {
  row: Row;
  /** A `repair` is verified content that other members lack. Edits of a `tab` are stored by that tab. */
  source: "own" | "tab" | "painted" | "repair";
  /** Ascending in the order of arrival. */
  number: number;
  needsStoring: boolean;
  sent: Sent | null;
  /** When it may be sent, by `performance.now()`. */
  dueMs: number;
}

/** Whether the edit may hold what another member wrote. This user must not sign for it. */
export function isRelayed({ source, row }: Edit): boolean {
  return source === "repair" || Boolean(row.origin);
}

/** From this many updates on, a difference of two documents is smaller than their merge. */
export const MANY_UPDATES = 200;

/** The unverified updates of one document. */
export class Edits {
  all: Edit[] = [];
  /** The number of the newest edit. */
  count = 0;
  laneNonce: string | undefined;
  /** The Yjs id of the latest local edit. */
  client: number | undefined;

  /** `firstId` is the id of the view's next insertion at the time when it got its provider. */
  constructor(private readonly firstId?: Y.ID) {}

  get own(): Edit[] {
    return this.all.filter(({ source }) => source === "own");
  }

  /** This user's edits, whichever tab has made them. That tab may close before it has sent them. */
  get unsaved(): Edit[] {
    return this.all.filter(({ source }) => source === "own" || source === "tab");
  }

  /** The content that the provider has lost and that this document still waits to see again. */
  get lost(): Edit[] {
    return this.own.filter(({ row }) => row.origin === "lost");
  }

  get rows(): Row[] {
    return this.all.filter(({ needsStoring }) => needsStoring).map(({ row }) => row);
  }

  /** Whether this update is among the unsaved edits. */
  awaits(update: Uint8Array): boolean {
    return this.unsaved.some(({ row }) => isEqual(row.bytes, update));
  }

  add(bytes: Uint8Array, source: Edit["source"], more: Partial<Edit> = {}): Edit {
    const row: Row = { id: rowId(), kind: "edit", bytes, laneNonce: this.laneNonce };
    if (source === "painted") row.origin = source;
    if (source === "own") row.client = this.client;
    if (this.firstId?.clock && this.firstId.client === row.client) row.firstClock = this.firstId.clock;
    const dueMs = source === "own" ? 0 : afterAuthor(bytes) + (source === "tab" ? 2_000 : 0);
    const edit = { row, source, number: ++this.count, needsStoring: source === "own", sent: null, dueMs, ...more };
    this.all.push(edit);
    return edit;
  }

  addTyped(bytes: Uint8Array, client: number | undefined): Edit {
    this.client = client;
    return this.add(bytes, "own");
  }

  /** The first edits were made before the nonce of their lane was known. */
  setNonce(laneNonce: string | undefined): void {
    this.laneNonce = laneNonce;
    for (const { row } of this.all) row.laneNonce = laneNonce;
  }

  /** Merges edits into the update of one record. It has no place until the provider has answered. */
  send(edits: Edit[]): Sent {
    const sent = { place: NEVER, update: merge(edits.map(({ row }) => row.bytes)) };
    for (const edit of edits) edit.sent = sent;
    return sent;
  }

  place(sent: Sent, { brokerEpoch, sequence }: Place): void {
    sent.place = placeKey(brokerEpoch, sequence);
  }

  /** Takes verified content that the provider has lost. It counts as an own edit, because its author may never return. */
  addLost({ bytes, signers }: Pick<Row, "bytes" | "signers">): void {
    // Places of the lost history mean nothing now.
    this.requeue(() => true);
    const { row } = this.add(bytes, "own", { dueMs: afterAuthor(bytes), number: 0 });
    row.origin = "lost";
    row.signers = signers;
  }

  /** Stops waiting for the lost content. It stays stored and shown, as unproven content of others. */
  acceptLoss(): void {
    const { lost } = this;
    this.all = this.all.filter((edit) => !lost.includes(edit));
    for (const { row } of lost) this.add(row.bytes, "painted", { needsStoring: true }).row.signers = row.signers;
  }

  /** Removes the user's own edits. Returns whether there were any. */
  dropUnsaved(): boolean {
    const { length } = this.all;
    this.all = this.all.filter(isRelayed);
    return this.all.length < length;
  }

  /** Removes all but the user's own edits. */
  dropRelayed(): void {
    this.all = this.all.filter((edit) => !isRelayed(edit));
  }

  /** Replaces the update of an unsent edit. Returns whether it differs. */
  rewrite(edit: Edit, bytes: Uint8Array): boolean {
    if (bytes === edit.row.bytes) return false;
    edit.row = { ...edit.row, id: rowId(), bytes };
    return true;
  }

  restore(row: Row): void {
    this.laneNonce ??= row.laneNonce;
    this.add(row.bytes, row.origin === "painted" ? "painted" : "own", { row, needsStoring: true });
  }

  /** An own edit is invisible without the updates that it builds on, so those are stored with it. Returns their rows. */
  storeDependencies(): Row[] {
    const painted = this.all.filter(({ source, needsStoring }) => source === "painted" && !needsStoring);
    for (const edit of painted) edit.needsStoring = true;
    return painted.map(({ row }) => row);
  }

  /** Replaces many unsent edits by one. `difference` may offer an update that includes them all. */
  compact(difference: () => Uint8Array | null): void {
    for (const source of ["own", "tab"] as const) {
      const isUnsent = (edit: Edit): boolean => edit.source === source && !edit.sent && !isRelayed(edit);
      const unsent = this.all.filter(isUnsent);
      if (unsent.length < MANY_UPDATES) continue;
      const bytes = difference() ?? merge(unsent.map(({ row }) => row.bytes));
      this.all = this.all.filter((edit) => !isUnsent(edit));
      this.add(bytes, source, { number: Math.min(...unsent.map(({ number }) => number)) });
    }
  }

  /**
   * Moves the edits whose Yjs ids another writer has taken in `replica` to unused ids, and so has them sent again.
   * `view` must not have got that writer's content yet. Returns the updates that the view must get after it.
   */
  reissue(
    { doc, attribution }: Replica,
    user: string | undefined,
    view: Y.Doc | null,
    origin: unknown,
    withoutUnaccepted = (update: Uint8Array): Uint8Array => update,
  ): Uint8Array[] {
    const conflictOf = ({ bytes, client, firstClock = 0, origin }: Row): Y.ID | null => {
      const isLost = origin === "lost";
      if (user === undefined || client === undefined || isLost) return findConflict(doc, bytes, undefined, isLost);
      const isOwn = (clock: number): boolean => attribution.authorOf(client, clock)?.user === user;
      let end: number | undefined;
      const isForeign = (id: Y.ID): boolean => {
        if (id.client !== client || id.clock < firstClock) return false;
        if (attribution.authorOf(client, id.clock)) return !isOwn(id.clock);
        // A member may have relayed this very edit. A relay has no clocks that this writer has not used.
        end ??= this.#endOf(client);
        return Y.getState(doc.store, client) > end && !isOwn(end);
      };
      return findConflict(doc, bytes, isForeign) ?? this.#deletedUnseen(doc, bytes, client, isOwn);
    };
    const [changed, shown] = [new Set<Edit>(), new Set<number>()];
    for (const edit of this.all) {
      for (let from = conflictOf(edit.row); from; from = conflictOf(edit.row)) {
        const isShown = view && Y.getState(view.store, from.client) > from.clock && !findConflict(view, edit.row.bytes);
        // Other tabs choose the same id. A neighbouring one also keeps the order of concurrent insertions.
        let move = new Move(from, from.client + 1);
        const isTaken = ({ to }: Move): boolean =>
          Boolean(isShown && view.store.clients.has(to)) ||
          this.all.some(({ row }) => conflictOf(movedRow(row, move))?.client === to);
        while (isTaken(move)) move = new Move(from, move.to + 1);
        if (isShown) {
          move.document(view, origin);
          shown.add(move.to);
        }
        for (const other of this.all) {
          const row = movedRow(other.row, move);
          if (row !== other.row) changed.add(Object.assign(other, { row, sent: null }));
        }
      }
    }
    const updates = [...changed].map(({ row }) => row.bytes);
    if (!view || shown.size === 0) return updates;
    // Content that waited under the old id may have joined the edits in the view, and moved with them.
    for (const client of shown) {
      const [state, end] = [Y.decodeStateVector(Y.encodeStateVector(view)), this.#endOf(client)];
      if (Y.getState(view.store, client) > end)
        this.add(withoutUnaccepted(encodeState(view, Y.encodeStateVector(state.set(client, end)))), "repair");
    }
    return [...updates, encodeState(doc, Y.encodeStateVector(view))];
  }

  /** The clock after the last that the edits have of a client. */
  #endOf(client: number): number {
    return this.all.reduce((end, { row }) => Math.max(end, Y.parseUpdateMeta(row.bytes).to.get(client) ?? 0), 0);
  }

  /** The start of an edit for which a deletion waits, if that member also deleted clocks that nobody has written. */
  #deletedUnseen(doc: Y.Doc, update: Uint8Array, client: number, isOwn: (clock: number) => boolean): Y.ID | null {
    const deletions = waitingDeletions(doc, client);
    if (deletions.length === 0) return null;
    const { from, to } = Y.parseUpdateMeta(update);
    const start = Math.max(from.get(client) ?? Infinity, Y.getState(doc.store, client));
    if (!deletions.some(({ clock, len }) => Math.max(clock, start) < Math.min(clock + len, to.get(client) ?? 0)))
      return null;
    const end = this.#endOf(client);
    const isBlind = deletions.some(({ clock, len }) => clock + len > end) && !isOwn(end);
    return isBlind ? Y.createID(client, start) : null;
  }

  /** Removes the edits that are verified. An update that waits for an earlier one is recognised by its bytes. */
  confirm(replica: Replica, verified: Uint8Array[] = []): void {
    const isAmongVerified = (update: Uint8Array): boolean => verified.some((other) => isEqual(other, update));
    this.all = this.all.filter(
      ({ row, source, sent }) =>
        !((source !== "repair" && contains(replica.doc, row.bytes)) || isAmongVerified(sent?.update ?? row.bytes)),
    );
  }

  /** Sends the user's provisional edits again, when it is unknown whether the provider has restarted and lost them. */
  requeueProvisional(): void {
    this.requeue((place, edit) => place !== NEVER && !isRelayed(edit));
  }

  /** Schedules the edits whose provisional record was lost (CIP-39 §12.1) to be sent again. */
  requeue(isLost: (place: PlaceKey, edit: Edit) => boolean): void {
    const lost = this.all.filter((edit) => edit.sent && isLost(edit.sent.place, edit));
    // An update that is still being sent may build on the user's lost edits, and must not overtake them.
    const unanswered = lost.every(isRelayed) ? [] : this.all.filter(({ sent }) => sent?.place === NEVER);
    for (const edit of new Set([...lost, ...unanswered])) {
      edit.sent = null;
      edit.dueMs = edit.source === "own" ? 0 : afterAuthor(edit.row.bytes);
    }
  }
}

function movedRow(row: Row, move: Move): Row {
  const bytes = move.update(row.bytes);
  if (bytes === row.bytes) return row;
  if (row.client !== move.from.client) return { ...row, id: rowId(), bytes };
  const firstClock = Math.max(0, (row.firstClock ?? 0) - move.from.clock);
  return { ...row, id: rowId(), bytes, client: move.to, firstClock };
}

/** The author of an update gets time to send it first. The others wait for different times, so that one is enough. */
function afterAuthor(update: Uint8Array): number {
  return performance.now() + 1_000 * (1 + Math.random()) + update.length / 200;
}
