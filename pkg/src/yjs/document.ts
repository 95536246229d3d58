import * as Y from "yjs";
import type { Identity } from "../authors/signer.js";
import type { SigningLayer } from "../authors/signing.js";
import type { RecordSigner } from "../cbqs/author-types.js";
import type { Heads, PlaceKey } from "../cbqs/store/types.js";
import type { TransitionItem } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { Alarm } from "../common/scheduling.js";
import type { EarlyBundle } from "../documents/bundle.js";
import { costOf } from "../documents/cost.js";
import { documentError, overLimitsError, stuckViewError } from "../documents/error.js";
import type { Journal } from "../documents/journal.js";
import { decode, type Entry, UPDATE } from "../documents/message.js";
import type { Row } from "../documents/row-store.js";
import { isUnaccepted } from "../documents/row-store.js";
import { clear } from "./clear.js";
import { findConflict } from "./conflicts.js";
import { type Edit, Edits, isRelayed, MANY_UPDATES } from "./edits.js";
import { footprintOf } from "./footprint.js";
import { isMarked, MARK_CLIENT, markOf } from "./history-mark.js";
import { Replica, updateEntry } from "./replica.js";
import { next, type State, type Transition } from "./state.js";
import type { Stream } from "./stream.js";
import type { ProviderOptions, PublishedSnapshot } from "./types.js";
import { Unaccepted } from "./unaccepted.js";
import { applyAll, contains, encodeState, hasOrphans, isUpdate, merge, waitsFor } from "./updates.js";

const LEFT_OUT = /* @__PURE__ */ overLimitsError("call `acceptGap()` to continue without it");

/** The storage and the stream of a document, once its client is open. */
export interface DocumentLink {
  readonly stream: Stream;
  readonly lane: string;
  readonly journal: Journal;
  readonly sender: { wake(): void; refusal: RemudaError | undefined; partsSent: number };
  changed(): void;
}

/** The provider of a document. */
export interface DocumentObserver {
  /** The origin of the transactions that change the view. */
  origin: unknown;
  changed(): void;
  wantsEveryBatch(): boolean;
  edited(row: Row): void;
  /** The view was emptied and filled again. */
  refilled(): void;
  /** A record of the awareness lane arrived. */
  heard(payload: Uint8Array): void;
  transition(item: TransitionItem): void;
  published(snapshot: PublishedSnapshot): void;
  error(error: RemudaError): void;
}

/** The state and the content of one document: its verified replica, its unverified edits and the application's view. */
export class Document {
  readonly #end = new AbortController();
  readonly signal = this.#end.signal;
  readonly edits: Edits;
  readonly unaccepted = new Unaccepted();
  readonly replica: Replica;
  state: State = { kind: "opening" };
  link: DocumentLink | null = null;
  /** Whether it has the stored rows. */
  isLoaded = false;
  hasEdited = false;
  /** Whether a verified order has deleted it. Nothing of it is stored or sent then. */
  isErased = false;
  /** The last broker epoch that the observer was told of. */
  epoch: number | null = null;
  /** Present once the view has stopped emitting its updates. It may then have edits that nothing here knows. */
  viewError: RemudaError | null = null;
  /** The request that was made before the worker was ready. */
  early: EarlyBundle | null = null;
  readonly #compaction = new Alarm(this.signal, () => {
    this.replica.compact(0.8);
    this.link?.journal.save();
  });
  /** The local updates of this turn. */
  readonly #typed: Uint8Array[] = [];
  readonly #waiters: (() => void)[] = [];
  #isChangeQueued = false;
  /** The ids of the state rows that the view got before `load`. */
  readonly #previewed = new Set<string>();
  #hasReportedLeftOut = false;
  #base: Uint8Array | null | undefined;
  /** Whether the replica has changed since it was compared with the unaccepted content. */
  #needsJudging = false;

  /** `view` is the application's document. */
  constructor(
    readonly options: ProviderOptions,
    public view: Y.Doc | null = null,
    public observer: DocumentObserver | null = null,
    gc: boolean | undefined = view?.gc,
  ) {
    this.replica = new Replica(gc, view ? 2 : 1);
    this.edits = new Edits(view ? Y.createID(view.clientID, Y.getState(view.store, view.clientID)) : undefined);
  }

  /** The number of appends that this user's edits still need or await. */
  get pending(): number {
    const appends = new Set(this.edits.unsaved.map(({ sent }) => sent));
    if (this.#typed.length > 0 || this.viewError) appends.add(null);
    return appends.size;
  }

  /** Whether each own edit is in local storage or verified. */
  get isStored(): boolean {
    return (
      !this.viewError && this.#typed.length === 0 && this.edits.own.every(({ row }) => this.link?.journal.has(row))
    );
  }

  get isSynced(): boolean {
    return this.state.kind === "synced";
  }

  /** Present while the replica lacks an update that exceeds the limits. */
  get leftOutError(): RemudaError | null {
    return this.replica.lacksContent ? LEFT_OUT : null;
  }

  apply(...transition: Transition): void {
    const { state } = this;
    this.state = next(state, transition);
    if (this.state !== state) this.changed();
  }

  /** An attempt has left the document incomplete. */
  miss(problem: RemudaError, isCertain = false): void {
    this.apply("miss", problem, isCertain, performance.now());
  }

  noteEpoch({ epoch, transitions }: Heads): void {
    for (const item of transitions) if (item.toEpoch > (this.epoch ?? Infinity)) this.observer?.transition(item);
    this.epoch = epoch;
  }

  setEarly(early: EarlyBundle | null): void {
    this.early = early;
  }

  rows(): Row[] {
    return [...this.replica.rows, ...this.unaccepted.rows, ...this.edits.rows];
  }

  /** Shows stored rows that `load` will take. */
  preview(updates: Uint8Array[], states: Row[]): void {
    for (const { id } of states) this.#previewed.add(id);
    this.#show(updates);
  }

  showFirst(updates: Uint8Array[]): void {
    for (const update of updates) this.unaccepted.add(update);
    this.#show(updates);
  }

  /** The rows that a new own edit may build on, and that are not stored yet. */
  storeDependencies(): Row[] {
    return [...this.unaccepted.storeDependencies(), ...this.edits.storeDependencies()];
  }

  /** Refuses the unaccepted content that a replica lacks which has caught up, and frees the unsent edits from it. */
  settleUnaccepted(isCaughtUp: boolean): void {
    const { unaccepted, edits, replica } = this;
    if (unaccepted.isEmpty) return;
    let hasChanged = false;
    if (isCaughtUp && this.#needsJudging) {
      this.#needsJudging = false;
      hasChanged = unaccepted.judge(replica);
    }
    for (const edit of edits.all.filter(({ sent }) => !sent))
      if (edits.rewrite(edit, unaccepted.detach(edit.row.bytes, replica))) hasChanged = true;
    if (hasChanged) this.showVerified([]);
  }

  /** Continues without the updates above the limits. A writer decides that for all members. Their bytes are still kept. */
  acceptLeftOut(): void {
    const marks = this.replica.leftOut.unmarkedClients(() => this.replica.doc).map(markOf);
    if (marks.length === 0) return;
    if (this.link?.stream.canAppend) this.adopt(merge(marks));
    else this.addVerified(marks.map(updateEntry));
  }

  /** Takes the stored rows, the `recent` edits of other documents of this page, and then what `importMore` adds. Returns whether they are marked as erased. */
  async load(link: DocumentLink, recent: Edit[], importMore: () => Promise<void>): Promise<boolean> {
    this.link = link;
    link.journal.save();
    const hasErasedMark = await link.journal.load((states, edits) => {
      const updates = this.replica.restore(states);
      // The rows do not say whether they have batches after their end.
      this.replica.noteAhead(this.replica.last);
      for (const row of edits) (isUnaccepted(row) ? this.unaccepted : this.edits).restore(row);
      this.#reissue();
      // The tab that saw the rollback has deleted rows that another tab's later rows may build on.
      if (this.replica.end && this.edits.lost.length > 0) this.replica.coverage.distrust();
      const isShown = states.every(({ id }) => this.#previewed.has(id));
      const unaccepted = edits.filter(isUnaccepted).map(({ bytes }) => bytes);
      this.#show([...(isShown ? [] : updates), ...unaccepted, ...this.edits.all.map(({ row }) => row.bytes)]);
    });
    for (const { row } of recent) this.adopt(row.bytes, "tab");
    this.#base = await this.options.base;
    this.addBase();
    await importMore();
    this.epoch = this.replica.end && Number(this.replica.end.brokerEpoch);
    this.isLoaded = true;
    this.showVerified([]);
    return hasErasedMark;
  }

  /** Gives the replica the content that every member starts from. The log does not have it. */
  addBase(): void {
    const base = this.#base;
    if (base && !(isUpdate(base) && contains(this.replica.doc, base))) this.addVerified([updateEntry(base)]);
  }

  noteStuckView(): void {
    this.viewError ??= stuckViewError();
    this.changed();
  }

  /** Takes a local update. Its write starts before this task ends. */
  type(update: Uint8Array): void {
    if (this.#typed.push(update) === 1) queueMicrotask(() => this.flush());
  }

  flush(): void {
    const typed = this.#typed.splice(0);
    if (typed.length === 0) return;
    const update = (typed.length >= MANY_UPDATES && this.#unverified()) || merge(typed);
    // Both are deferred. The record then leaves before the status and the storage take their turns.
    this.link?.sender.wake();
    this.changed();
    // Another provider of the same document may bring what the stream already has.
    if (this.isLoaded && contains(this.replica.doc, update)) return;
    const { row } = this.edits.addTyped(this.#marked(update), this.view?.clientID);
    this.hasEdited = true;
    this.link?.stream.remuda.noteWrite();
    this.link?.journal.append([...this.storeDependencies(), row]);
    this.observer?.edited(row);
    this.edits.compact(() => this.#unverified());
  }

  /** Takes an update of this user that the view may not have. */
  adopt(update: Uint8Array, source: "own" | "tab" = "own"): void {
    if (contains(this.replica.doc, update) || (source === "tab" && this.edits.awaits(update))) return;
    this.edits.add(update, source);
    this.#show([update]);
    this.edits.compact(() => this.#unverified());
    this.link?.journal.save();
    this.changed();
  }

  /** Appends the verified content that is not in `theirs`, unless another member does so first. */
  repair(theirs: Y.Snapshot): void {
    const missing = encodeState(this.replica.doc, Y.encodeStateVector(theirs.sv));
    // `missing` also has the updates that wait for lost ones.
    const isNeeded =
      !Y.snapshotContainsUpdate(theirs, missing) && !Y.equalSnapshots(theirs, Y.snapshot(this.replica.doc));
    if (this.link?.stream.canAppend && isNeeded && costOf(missing).verdict === "within-limits")
      this.edits.add(missing, "repair");
    this.changed();
  }

  /** Shows a record before its proof. Parts of large updates wait for theirs. */
  paint(place: PlaceKey, payload: Uint8Array, signer?: RecordSigner): void {
    const message = decode(payload);
    if (!this.view || this.isErased || this.options.paint === false || message?.kind !== UPDATE) return;
    const update = message.bytes;
    // A malformed record is reported when it is verified.
    if (!isUpdate(update) || contains(this.view, update)) return;
    // Content under the id of an unsaved edit must first be compared with that edit.
    const clients = Y.parseUpdateMeta(update).from;
    if (this.edits.own.some(({ row }) => clients.has(row.client as number)) || findConflict(this.view, update)) return;
    const { row } = this.edits.add(update, "painted", { sent: { place, update } });
    if (signer) row.signers = { [signer.id]: { ...footprintOf(update), receivedAtMs: signer.receivedAtMs } };
    this.#show([update]);
    this.changed();
  }

  addVerified(entries: Entry[]): void {
    const { updates, malformed, excessive } = this.replica.add(entries);
    if (malformed > 0) this.report(documentError("client/not-an-update", `${malformed} in lane ${this.link?.lane}`));
    if (excessive > 0) {
      this.#hasReportedLeftOut = true;
      this.report(documentError("client/not-an-update", `${excessive} in lane ${this.link?.lane}, above the limits`));
    }
    this.showVerified(updates);
  }

  /** The replica has taken these updates. */
  showVerified(updates: Uint8Array[]): void {
    this.#show(updates.length > 0 ? [...this.unaccepted.accept(updates), ...this.#reissue()] : []);
    this.#needsJudging = true;
    const { leftOutError } = this;
    if (leftOutError && !this.#hasReportedLeftOut) this.observer?.error(leftOutError);
    this.#hasReportedLeftOut = leftOutError !== null;
    this.edits.confirm(this.replica, updates);
    this.link?.journal.save();
    if (this.replica.rows.length > 1) this.#compaction.postpone(700 + this.replica.storedBytes / 2_000);
    this.changed();
  }

  /** Lets every part look at the new state, once per turn. */
  changed(): void {
    if (this.#isChangeQueued) return;
    this.#isChangeQueued = true;
    queueMicrotask(() => {
      this.#isChangeQueued = false;
      this.link?.changed();
      for (const wake of this.#waiters.splice(0)) wake();
      this.observer?.changed();
    });
  }

  onceChanged(listener: () => void): void {
    this.#waiters.push(listener);
  }

  /** Waits until `isDone` holds, or throws what `error` returns. */
  async until(isDone: () => unknown, error: () => unknown = () => null): Promise<void> {
    while (!isDone()) {
      const thrown = error();
      if (thrown) throw thrown;
      await new Promise<void>((resolve) => this.onceChanged(resolve));
    }
  }

  report(thrown: unknown): void {
    if (this.observer) this.observer.error(RemudaError.from(thrown));
    else this.link?.stream.report(thrown);
  }

  /** Gives up the user's unsaved edits. Yjs cannot take content back, so the view is emptied and filled again. */
  dropEdits(): void {
    this.flush();
    const { edits, view } = this;
    if (!edits.dropUnsaved()) return;
    if (view) this.#observed(() => clear(view, this.observer?.origin));
    this.#show([encodeState(this.replica.doc), ...this.unaccepted.updates, ...edits.all.map(({ row }) => row.bytes)]);
    this.#observed(() => this.observer?.refilled());
    this.link?.journal.save();
    this.changed();
  }

  /** The owner has deleted the document. A view with unsaved edits stays, so that the user can copy them. */
  dropContent(): void {
    this.flush();
    const { edits, replica, view } = this;
    this.isErased = true;
    replica.clear();
    edits.dropRelayed();
    this.unaccepted.clear();
    if (view && edits.all.length === 0 && !this.link?.stream.remuda.session.keepsUnsentEdits) {
      this.#observed(() => clear(view, this.observer?.origin));
      this.#observed(() => this.observer?.refilled());
    }
    this.link?.journal.save();
    this.changed();
  }

  /** The user was signed out. */
  erase(): void {
    const docs = this.view ? [this.view, this.replica.doc] : [];
    this.view = null;
    for (const doc of docs) this.#observed(() => clear(doc, this.observer?.origin));
  }

  /** The document outlives its provider in order to send its edits and publish a snapshot. */
  dropProvider(): void {
    this.view = this.observer = this.viewError = null;
  }

  close(): void {
    this.#end.abort(RemudaError.client("client/closed"));
    this.changed();
  }

  get #identity(): Identity | undefined {
    return (this.link?.stream.remuda.session.authors as SigningLayer | undefined)?.identity;
  }

  #reissue(): Uint8Array[] {
    const identity = this.#identity;
    if (!identity) return [];
    const withoutUnaccepted = (update: Uint8Array): Uint8Array => this.unaccepted.removeFrom(update);
    return this.edits.reissue(this.replica, identity.user, this.view, this.observer?.origin, withoutUnaccepted);
  }

  /** Gives the view a new Yjs id if another member has used its own, or has sent something that waits for its next edits. */
  #leaveTakenId(view: Y.Doc): void {
    const user = this.#identity?.user;
    if (user && (waitsFor(view, view.clientID) || this.replica.attribution.isTaken(view, view.clientID, user)))
      view.clientID = new Y.Doc().clientID;
  }

  /** Everything unverified as one compact update; null if that would repeat a large one, or claim another member's. */
  #unverified(): Uint8Array | null {
    const repeats = this.edits.all.some(({ sent }) => sent && sent.update.length > 100_000);
    const isMixed = this.#identity && (this.edits.all.some(isRelayed) || hasOrphans(this.replica.doc));
    return this.view && this.isLoaded && !repeats && !isMixed && this.unaccepted.isEmpty
      ? this.#marked(encodeState(this.view, Y.encodeStateVector(this.replica.doc)))
      : null;
  }

  /** Each edit of a view with `gc: false` carries the history mark, until the stream has the mark. */
  #marked(update: Uint8Array): Uint8Array {
    return this.view?.gc === false && !isMarked(this.replica.doc) ? merge([update, markOf(MARK_CLIENT)]) : update;
  }

  #show(updates: Uint8Array[]): void {
    this.#observed(() => this.view && applyAll(this.view, updates, this.observer?.origin));
    if (this.view) this.#leaveTakenId(this.view);
  }

  /** Yjs completes a change before it throws the exception of an application's observer. */
  #observed(change: () => void): void {
    try {
      change();
    } catch (thrown) {
      this.report(thrown);
    }
  }
}
