import * as Y from "yjs";
import type { AuthorLayer } from "../authors/layer.js";
import type { Identity } from "../authors/signer.js";
import type { StoreClient } from "../cbqs/store/client.js";
import type { PlaceKey } from "../cbqs/store/types.js";
import type { TransitionItem } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { placeKey } from "../common/place.js";
import { documentError } from "../documents/error.js";
import { decode, type Entry, UPDATE } from "../documents/message.js";
import type { Row, RowStore } from "../documents/row-store.js";
import type { EarlyBundle } from "./bundle.js";
import { findConflict } from "./conflicts.js";
import { Edits, isRelayed, MANY_UPDATES } from "./edits.js";
import { History, type HistoryClient } from "./history.js";
import { isMarked, MARK } from "./history-mark.js";
import { Journal } from "./journal.js";
import { importItems, OutboxCopy, outboxOf } from "./outbox.js";
import { Publisher, type PublisherClient } from "./publisher.js";
import { Replica, updateEntry } from "./replica.js";
import { Alarm } from "./scheduling.js";
import { Sender, type SenderClient } from "./sender.js";
import type { ProviderOptions, PublishedSnapshot } from "./types.js";
import { applyAll, contains, hasOrphans, isUpdate, merge, waitsFor } from "./updates.js";

/** The part of a client's `Hub` that one document uses. */
export interface DocumentHub extends HistoryClient, PublisherClient, SenderClient {
  readonly archive: StoreClient;
  readonly store: RowStore;
  readonly provided: Set<Document>;
  readonly prover: { wake(delayMs?: number): void; outline: { wants(document: Document): boolean } } | null;
  readonly usesOutline: boolean;
  readonly isOffline: boolean;
  readonly ended: RemudaError | null;
  generation: number;
  attach(document: Document): void;
  detach(document: Document, failure?: RemudaError): void;
  wake(): void;
  report(thrown: unknown): void;
}

/** The provider of a document. */
export interface DocumentObserver {
  /** The origin of the transactions that change the view. */
  origin: unknown;
  changed(): void;
  edited(row: Row): void;
  /** A record of the awareness lane arrived. */
  heard(payload: Uint8Array): void;
  transition(item: TransitionItem): void;
  published(snapshot: PublishedSnapshot): void;
  error(error: RemudaError): void;
}

/**
 * One document between its storage and the stream. It can outlive its provider, or have none, in order to send stored
 * edits and publish a snapshot.
 */
export class Document {
  readonly #end = new AbortController();
  readonly signal = this.#end.signal;
  readonly edits = new Edits();
  readonly history: History = new History(this);
  readonly sender: Sender = new Sender(this);
  readonly publisher: Publisher = new Publisher(this);
  readonly replica: Replica;
  hub: DocumentHub | null = null;
  journal: Journal | null = null;
  lane = "";
  awarenessLane: string | null = null;
  isLoaded = false;
  hasEdited = false;
  /** Whether it sends and receives. */
  isAttached = false;
  /** Why it was detached for good. */
  failure: RemudaError | null = null;
  /** The last broker epoch that the observer was told of. */
  epoch: number | null = null;
  /** The request that was made before the worker was ready. */
  early: EarlyBundle | null = null;
  readonly #outbox: OutboxCopy = new OutboxCopy(this);
  readonly #compaction = new Alarm(this.signal, () => {
    this.replica.compact(0.8);
    this.journal?.save();
  });
  /** The local updates of this turn. */
  #typed: Uint8Array[] = [];
  #waiters: (() => void)[] = [];
  #isChangeQueued = false;
  #awaitsKey = false;
  /** The ids of the state rows that the view got before `load`. */
  #previewed: string[] = [];

  /** `view` is the application's document. */
  constructor(
    readonly options: ProviderOptions,
    public view: Y.Doc | null = null,
    public observer: DocumentObserver | null = null,
    gc: boolean | undefined = view?.gc,
  ) {
    this.replica = new Replica(gc);
  }

  /** The number of appends that this user's edits still need or await. */
  get pending(): number {
    return new Set([...this.edits.unsaved.map(({ sent }) => sent), ...this.#typed.slice(0, 1).map(() => null)]).size;
  }

  /** Whether each own edit is in local storage or verified. */
  get isStored(): boolean {
    return this.#typed.length === 0 && this.edits.own.every(({ row }) => this.journal?.has(row));
  }

  get hasAuthors(): boolean {
    return Boolean(this.hub?.archive.hasAuthors);
  }

  /** Whether the stream's outline is about to prove the document. */
  get isBeingProven(): boolean {
    return Boolean(this.hub?.prover?.outline.wants(this));
  }

  rows(): Row[] {
    return [...this.replica.rows, ...this.edits.rows];
  }

  /** Shows stored rows that `load` will take. */
  preview(updates: Uint8Array[], ids: string[]): void {
    this.#previewed = ids;
    this.#show(updates);
  }

  async load(hub: DocumentHub, lane: string, store: RowStore): Promise<void> {
    this.hub = hub;
    this.lane = lane;
    this.journal ??= new Journal(store, lane, this);
    for (const { row } of this.edits.all) row.laneNonce = this.edits.laneNonce;
    this.journal.save();
    // The last edits of a provider that was just destroyed may not be stored yet.
    const recent = [...hub.provided].flatMap((other) => (other !== this && other.lane === lane ? other.edits.own : []));
    await this.journal.load((states, edits) => {
      const updates = this.replica.restore(states);
      for (const row of edits) this.edits.restore(row);
      this.#reissue();
      // The tab that saw the rollback has deleted rows that another tab's later rows may build on.
      if (this.replica.end && edits.some(({ isLost }) => isLost)) this.replica.distrust();
      const isShown = states.every(({ id }) => this.#previewed.includes(id));
      this.#show([...(isShown ? [] : updates), ...this.edits.all.map(({ row }) => row.bytes)]);
    });
    for (const { row } of recent) this.adopt(row.bytes, "tab");
    const base = await this.options.base;
    if (base && !(isUpdate(base) && contains(this.replica.doc, base))) this.addVerified([updateEntry(base)]);
    await this.#import(hub);
    this.epoch = this.replica.end && Number(this.replica.end.brokerEpoch);
    this.isLoaded = true;
    this.showVerified([]);
  }

  /** A data key has arrived. */
  retryWithKey(): void {
    if (this.#awaitsKey && this.hub) this.#import(this.hub).catch((thrown: unknown) => this.report(thrown));
    this.history.retryAtMs = 0;
    this.sender.retry();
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
    this.sender.wake();
    this.changed();
    // Another provider of the same document may bring what the stream already has.
    if (this.isLoaded && contains(this.replica.doc, update)) return;
    this.edits.client = this.view?.clientID;
    const { row } = this.edits.add(this.#marked(update), "own");
    this.hasEdited = true;
    this.journal?.append([...this.edits.storeDependencies(), row]);
    this.observer?.edited(row);
    this.edits.compact(() => this.#unverified());
  }

  /** Takes an update of this user that the view may not have. */
  adopt(update: Uint8Array, source: "own" | "tab" = "own"): void {
    if (contains(this.replica.doc, update)) return;
    this.edits.add(update, source);
    this.#show([update]);
    this.edits.compact(() => this.#unverified());
    this.journal?.save();
    this.changed();
  }

  /** Appends the verified content that is not in `theirs`, unless another member does so first. */
  repair(theirs: Y.Snapshot): void {
    const missing = Y.encodeStateAsUpdate(this.replica.doc, Y.encodeStateVector(theirs.sv));
    // `missing` also has the updates that wait for lost ones.
    const isNeeded =
      !Y.snapshotContainsUpdate(theirs, missing) && !Y.equalSnapshots(theirs, Y.snapshot(this.replica.doc));
    if (this.hub?.canAppend && isNeeded) this.edits.add(missing, "repair");
    this.changed();
  }

  /** The stream no longer has the verified history. The content counts as unverified until it is appended again. */
  rebase(): void {
    this.edits.addLost(this.replica.clear());
    this.history.reset();
    this.history.seen = this.publisher.covered = this.publisher.lastOutdated = "";
    this.showVerified([]);
  }

  /** Shows a record before its proof. Parts of large updates wait for theirs. */
  paint(place: PlaceKey, payload: Uint8Array): void {
    const message = decode(payload);
    if (!this.view || this.options.paint === false || place <= this.history.seen || message?.kind !== UPDATE) return;
    const update = message.bytes;
    // A malformed record is reported when it is verified.
    if (!isUpdate(update) || contains(this.view, update)) return;
    // Content under the id of an unsaved edit must first be compared with that edit.
    const clients = Y.parseUpdateMeta(update).from;
    if (this.edits.own.some(({ row }) => clients.has(row.client as number)) || findConflict(this.view, update)) return;
    this.edits.add(update, "painted", { sent: { place, update } });
    this.#show([update]);
    this.changed();
  }

  addVerified(entries: Entry[]): void {
    const { updates, malformed } = this.replica.add(entries);
    if (malformed > 0) this.report(documentError("client/not-an-update", `${malformed} in lane ${this.lane}`));
    this.showVerified(updates);
  }

  /** The replica has taken these updates. */
  showVerified(updates: Uint8Array[]): void {
    this.#show(updates.length > 0 ? [...updates, ...this.#reissue()] : []);
    this.edits.confirm(this.replica, updates);
    this.journal?.save();
    if (this.replica.rows.length > 1) this.#compaction.postpone(700 + this.replica.storedBytes / 2_000);
    this.changed();
  }

  /** Lets every part look at the new state, once per turn. */
  changed(): void {
    if (this.#isChangeQueued) return;
    this.#isChangeQueued = true;
    queueMicrotask(() => {
      this.#isChangeQueued = false;
      const { history, edits } = this;
      const epochStart = placeKey(this.epoch, 0);
      if (history.isCurrent) edits.requeue((place) => place <= history.seen || place < epochStart);
      if (edits.all.length > 0) this.sender.wake();
      else this.sender.error = null;
      this.journal?.check();
      this.publisher.schedule();
      this.#outbox.schedule();
      for (const wake of this.#waiters.splice(0)) wake();
      this.observer?.changed();
    });
  }

  /** Waits until `isDone` holds, or throws what `error` returns. */
  async until(isDone: () => unknown, error: () => unknown = () => null): Promise<void> {
    while (!isDone()) {
      const thrown = error();
      if (thrown) throw thrown;
      await new Promise<void>((resolve) => this.#waiters.push(resolve));
    }
  }

  report(thrown: unknown): void {
    if (this.observer) this.observer.error(RemudaError.from(thrown));
    else this.hub?.report(thrown);
  }

  /**
   * Stores and sends the remaining edits and publishes a snapshot, as far as that is possible now. Then it closes.
   * Returns what prevented it, other than being offline.
   */
  async finish(publishes: boolean): Promise<RemudaError | null> {
    const { history, publisher, sender, replica, journal } = this;
    const obstacle = (): RemudaError | null =>
      this.failure ?? sender.refusal ?? (this.pending > 0 ? null : (history.error ?? publisher.error));
    const isOver = (): unknown => !this.isAttached || this.hub?.isOffline || obstacle();
    if (this.isAttached && this.pending > 0 && !history.isCurrent) this.#outbox.write();
    await this.until(() => this.isStored || !journal || journal.error);
    if (journal?.error && !this.isStored) this.report(journal.error);
    await this.until(() => this.isStored || !journal || this.hub?.store.hasEnded);
    this.hub?.provided.delete(this);
    await this.until(() => this.pending === 0 || isOver());
    if (publishes) {
      await this.until(() => history.synced || isOver());
      const { last } = replica;
      publisher.waiters += 1;
      this.changed();
      await this.until(() => publisher.isFinished(last) || !this.hub?.canAppend || isOver());
    }
    if (this.pending === 0) this.#outbox.write();
    if (replica.rows.length > 1) replica.compact(0.8);
    journal?.save();
    this.hub?.detach(this);
    this.#end.abort(RemudaError.client("client/closed"));
    this.changed();
    return obstacle();
  }

  async #import({ remuda }: DocumentHub): Promise<void> {
    const hasBase = Boolean(await this.options.base);
    const [hasItems, entries] = await Promise.all([importItems(remuda, this, hasBase), outboxOf(remuda)]);
    this.#awaitsKey = !this.#outbox.adopt(entries) || !hasItems;
  }

  get #identity(): Identity | undefined {
    return (this.hub?.remuda.session.authors as AuthorLayer | undefined)?.identity;
  }

  #reissue(): Uint8Array[] {
    const identity = this.#identity;
    return identity ? this.edits.reissue(this.replica, identity.user, this.view, this.observer?.origin) : [];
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
    const isMixed = this.hasAuthors && (this.edits.all.some(isRelayed) || hasOrphans(this.replica.doc));
    return this.view && this.isLoaded && !repeats && !isMixed
      ? this.#marked(Y.encodeStateAsUpdate(this.view, Y.encodeStateVector(this.replica.doc)))
      : null;
  }

  /** Each edit of a view with `gc: false` carries the history mark, until the stream has the mark. */
  #marked(update: Uint8Array): Uint8Array {
    return this.view?.gc === false && !isMarked(this.replica.doc) ? merge([update, MARK]) : update;
  }

  #show(updates: Uint8Array[]): void {
    try {
      if (this.view) applyAll(this.view, updates, this.observer?.origin);
    } catch (thrown) {
      // An observer of the application threw. The updates were applied.
      this.report(thrown);
    }
    if (this.view) this.#leaveTakenId(this.view);
  }
}
