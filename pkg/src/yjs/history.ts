import * as Y from "yjs";
import type { Batch, Heads, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode, isDamage } from "../common/failure.js";
import { earlier, later, placeKey, recordsBetween } from "../common/place.js";
import { Alarm } from "../common/scheduling.js";
import type { Contents } from "../documents/bundle.js";
import { entriesOf, unpack } from "../documents/content.js";
import { markAfter } from "../documents/coverage.js";
import { deletedError, documentError } from "../documents/error.js";
import { GAP_ACCEPTED } from "../documents/fold.js";
import type { Entry } from "../documents/message.js";
import { readMarks } from "../documents/proof-mark.js";
import type { Document } from "./document.js";
import { LogOrder } from "./log-order.js";
import type { Publisher } from "./publisher.js";
import { authorProblem, readableEntries } from "./records.js";
import type { Stream } from "./stream.js";
import { applyAll, hasOrphans } from "./updates.js";

/** An update that builds on a missing one waits this long for its author, and then as long for any other member. */
const ORPHAN_MS = 2_500;
/** The end of a replay is stored if it lies this many records after the stored one. */
const STORED_AFTER_RECORDS = 4;
/** Content that waits for a key, the store or more memory is not lost, so a gap must not replace it. */
const TEMPORARY = [
  "encryption/no-key",
  "client/snapshot-store",
  "client/snapshot-refused",
  "client/author-unchecked",
  "client/authors-off",
  "client/document-too-large",
];

/** Brings the replica of one document up to the head of the stream. */
export class History {
  /** Every batch through this place that can be had was taken. */
  seen: PlaceKey = "";
  /** How many callers wait for the proof that no batch was left out. */
  proofWaiters = 0;
  /** Why that proof has failed in this connection. */
  proofError: RemudaError | undefined;
  /** Set after the owner's order, and while the provider's index calls the document deleted. That claim ends waits, and deletes nothing. */
  deletion: RemudaError | null = null;
  /** Whether `acceptGap()` has continued without the content of the deleted document. */
  #acceptsDeletion = false;
  /** The index entry under which history was found missing. A retry under the same one downloads nothing again. */
  #missingAt: string | null = null;
  /** Whether the last records did not fit into this process. */
  #isFull = false;
  readonly #order = new LogOrder();
  readonly #alarm: Alarm;

  constructor(
    private readonly document: Document,
    private readonly stream: Stream,
    private readonly lane: string,
    private readonly publisher: Publisher,
    private readonly wakeProver: () => void,
  ) {
    this.#alarm = new Alarm(document.signal, () => this.evaluate());
  }

  /** The deletion, if an order proves it. Unlike a setback, it also holds offline. */
  get erasure(): RemudaError | null {
    return this.document.isErased && !this.#acceptsDeletion ? this.deletion : null;
  }

  /** Whether other members are to be asked for content. */
  get needsRepair(): boolean {
    const { error, orphanedAtMs = Infinity } = this.document.state.setback ?? {};
    return Boolean(error) || performance.now() > orphanedAtMs + ORPHAN_MS;
  }

  /** Whether it is known which edits the stream lacks. */
  get isCurrent(): boolean {
    const { target, setback } = this.document.state;
    return target !== undefined && (this.seen >= target || Boolean(setback?.problem));
  }

  /** Whether the replica has all content that the stream had when this connection began. */
  get isCaughtUp(): boolean {
    const { state, replica } = this.document;
    return this.isCurrent && !state.setback?.problem && replica.isExact;
  }

  /** Has the edits sent again whose provisional record the stream has passed. */
  requeueLost(): void {
    const { edits, epoch } = this.document;
    // Such a replica takes no record, so each edit would seem lost.
    if (this.#isFull) return;
    if (this.isCurrent) edits.requeue((place) => place <= this.seen || place < placeKey(epoch, 0));
  }

  /** Without an error, the proof may be tried again. */
  noteProof(error?: RemudaError, isExpected = false): void {
    this.proofError = error;
    if (error && !isExpected) this.document.report(error);
    this.document.changed();
  }

  /** Has the document proven at any cost until `wait` has ended. */
  proveFor(wait: () => Promise<void>): Promise<void> {
    this.proofWaiters += 1;
    this.proofError = undefined;
    return wait().finally(() => this.proofWaiters--);
  }

  /** The stream no longer has the verified history. The content counts as unverified until it is appended again. */
  rebase(): void {
    const { document } = this;
    document.edits.addLost(document.replica.clear());
    document.apply("interrupt");
    this.seen = "";
    this.publisher.forgetPlaces();
    document.showVerified([]);
  }

  /** Takes the owner's verified order to delete the document. */
  erase(): void {
    const { document } = this;
    this.deletion = deletedError(true);
    this.seen = "";
    document.dropContent();
    this.publisher.forgetPlaces();
    document.miss(this.deletion, !this.#acceptsDeletion);
    if (this.#acceptsDeletion) document.apply("dismiss-error", true);
  }

  /** The application continues without the missing content. */
  acceptGap(): void {
    this.#acceptsDeletion = this.deletion !== null;
  }

  /** Reports whether the replica has reached its target, while a subscription follows the document. */
  evaluate(): void {
    const { replica, view, state } = this.document;
    if (state.target === undefined || state.setback?.problem) return;
    const hasArrived = replica.place >= state.target && replica.isExact;
    if (hasArrived && replica.coverage.needsProof) this.wakeProver();
    if (!hasArrived) this.document.apply("fall-behind");
    else if (!replica.hasAcceptedGap && (!view || hasOrphans(view)) && hasOrphans(replica.doc)) this.#settleOrphans();
    else this.document.apply("sync");
  }

  /**
   * Any writer can append an update that builds on nothing. If a proof shows that the provider has left nothing out,
   * the document continues without that update.
   */
  #settleOrphans(): void {
    const { document } = this;
    const { needsProof, hasFailedToProve } = document.replica.coverage;
    const cause = "some updates build on others that are not there";
    const sinceMs = document.state.setback?.orphanedAtMs ?? performance.now();
    document.apply("fall-behind", sinceMs);
    if (needsProof ? this.proofError || !document.observer : hasFailedToProve) {
      document.miss(documentError("client/history-missing", cause));
    } else if (needsProof || performance.now() < sinceMs + 2 * ORPHAN_MS) {
      this.#alarm.within(500);
    } else {
      document.apply("sync");
      document.addVerified([GAP_ACCEPTED]);
      document.report(documentError("client/not-an-update", cause));
    }
  }

  /** Takes a batch of the subscription, which has no batch between the place `after` and this one. */
  follow(batch: Batch, after: PlaceKey): void {
    const { revision } = this.#order;
    const unreadable = this.#take([batch], after <= this.document.replica.place);
    if (this.#order.revision !== revision) return;
    this.seen = later(this.seen, batch.end.place);
    if (unreadable && !this.document.state.setback?.problem) this.document.miss(unreadable);
  }

  /** Fetches what the subscription will not replay. `signal` is aborted when the connection ends. */
  async catchUp(heads: Heads, signal: AbortSignal, contents?: Contents): Promise<void> {
    const { replica, state } = this.document;
    const target = heads.checkpoint?.place ?? "";
    if (state.kind === "waiting") this.#missingAt = null;
    const usable = contents?.after === replica.place ? contents : undefined;
    const { revision } = this.#order;
    const problem = await this.#fetch(heads, signal, usable).then(() => null, RemudaError.from);
    if (signal.aborted) return;
    if (this.#order.revision !== revision) return this.catchUp(heads, signal);
    this.seen = later(this.seen, problem ? target : replica.place);
    this.document.apply("catch-up", target);
    if (problem) this.document.miss(problem, problem.code === "client/history-missing");
  }

  async #fetch(heads: Heads, signal: AbortSignal, contents?: Contents): Promise<void> {
    const { replica, options, state } = this.document;
    const head = heads.lanes.find(({ lane }) => lane === this.lane);
    if (!head) throw RemudaError.client("client/snapshot-store", `it did not answer for lane ${this.lane}`);
    const { isErased } = this.document;
    // The provider's list of orders may have the proof.
    if (head.deleted && !this.deletion) this.stream.remuda.dispatchEvent(new Event("orders-claimed"));
    this.deletion = head.deleted || isErased ? deletedError(isErased) : null;
    replica.note({ last: head.last });
    this.publisher.noteIndex(head);
    const acceptsGap = state.setback?.acceptsGap;
    // A deleted document's records are erased, so none seems to be missing.
    if (this.deletion && !this.#acceptsDeletion) throw this.deletion;
    const isRetry = (): unknown => this.document.state.setback?.problem;
    // A replay proves that no batch was left out. It is preferred while it is short.
    const canReplay = (): boolean =>
      !isRetry() && !acceptsGap && replica.place >= later(heads.replayFrom, head.expired);
    const needsMore = isRetry() || (!canReplay() && head.last > replica.place);
    const mayHaveNewer = options.snapshots ? head.last : head.snapshot > (replica.isExact ? "" : replica.place);
    const { revision } = this.#order;
    // Its own proof would need edits that are hidden or gone. The snapshot's publisher may have proven them.
    const { unproven } = replica.coverage.mark;
    const needsMark = Boolean(
      replica.end && unproven && (unproven.after?.place ?? "") < earlier(head.expired, head.snapshot),
    );
    const unusable =
      needsMark || (needsMore && mayHaveNewer) ? await this.#hydrate(contents?.snapshot, needsMark) : null;
    signal.throwIfAborted();
    if (this.#order.revision !== revision) return;
    // The bundled page starts after the bundled snapshot.
    let page = unusable ? undefined : contents?.page;
    if (canReplay()) return page && this.#replay(page);
    const isMissing = (expired: PlaceKey): boolean => expired > later(replica.place, replica.imported ?? "");
    let problem: RemudaError | null = null;
    let after = replica.place;
    const { rollbacks } = replica;
    if (isMissing(head.expired)) {
      problem = unusable ?? this.deletion;
      problem ??= documentError("client/history-missing", "records expired before a snapshot had them");
      if (this.#missingAt === head.expired && !acceptsGap) throw problem;
    }
    while (after < head.last) {
      const { expired, batches } = await this.stream.archive.history(this.lane, after, page, signal);
      if (replica.rollbacks !== rollbacks) throw documentError("client/stream-rolled-back");
      page = undefined;
      const end = batches.at(-1)?.end.place ?? expired;
      if (end <= after || (!problem && isMissing(expired)))
        throw RemudaError.client("client/snapshot-store", "its history does not match its index");
      const unreadable = this.#take(batches, !problem);
      if (this.#order.revision !== revision) return;
      problem ??= unreadable;
      after = end;
    }
    if (problem && (!acceptsGap || hasCode(problem, TEMPORARY))) {
      this.#missingAt = head.expired;
      throw problem;
    }
    replica.coverage.assume(heads.checkpoint, heads.claim);
    if (!acceptsGap) return;
    this.document.apply("pass-gap");
    this.document.addVerified([GAP_ACCEPTED]);
    this.publisher.replace();
  }

  /** Takes a page that has every batch of the stream after the replica's end. */
  async #replay(page: Uint8Array): Promise<void> {
    const { replica } = this.document;
    const { end, rollbacks } = replica;
    if (!end) return;
    // The subscription replays the same batches if this fails, and tells a rollback from a false proof.
    const [answer] = await Promise.allSettled([this.stream.archive.history(this.lane, end.place, page)]);
    if (answer.status === "rejected" || replica.rollbacks !== rollbacks) return;
    const { batches } = answer.value;
    if (!batches.every((batch, index) => markAfter(batches[index - 1]?.end ?? end, batch))) return;
    const unreadable = this.#take(batches, true);
    if (unreadable) throw unreadable;
    if (replica.rollbacks !== rollbacks) return;
    // Batches without a record of the lane write no row, so the next start would download them again.
    if (recordsBetween(replica.storedPlace, replica.place) < STORED_AFTER_RECORDS) return;
    replica.storeEnd();
    this.document.showVerified([]);
  }

  /** Returns why the snapshot cannot be used. The records that it covers may still be there. */
  async #hydrate(bundled: Uint8Array | undefined, takesMark: boolean): Promise<RemudaError | null> {
    const { stream, lane, publisher } = this;
    const { replica } = this.document;
    try {
      const file = bundled ?? (await publisher.withStore((store) => store.get(lane)));
      if (!file || this.document.isErased) return null;
      const { end, generation, content } = await stream.archive.openSnapshot(lane, file);
      if (this.#restartIfMisordered(() => entriesOf(content) ?? [])) return null;
      const updates = replica.hydrate(content, end);
      stream.noteGeneration(Number(generation));
      const mark = readMarks(unpack(content));
      if (takesMark) replica.coverage.continueFrom(mark, end);
      publisher.noteSnapshot(end.place, Number(generation), mark.unproven !== null);
      this.document.showVerified(updates);
      if (replica.hasAcceptedGap) {
        // This browser may have what the snapshot's author gave up on.
        const theirs = new Y.Doc();
        applyAll(theirs, updates);
        this.document.repair(Y.snapshot(theirs));
      }
      return null;
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (isDamage(error) || error.code === "client/unexpected") {
        publisher.replace();
        // A signer is also unknown until the chain has been read for an earlier admin key.
        if (error.code !== "admission/snapshot-signer") this.document.report(error);
      }
      return hasCode(error.cause as RemudaError, TEMPORARY) ? (error.cause as RemudaError) : error;
    }
  }

  /** Clears the replica if it has decided a conflict against these earlier entries. Content that loses is sent again under a new id. */
  #restartIfMisordered(entries: () => Entry[]): boolean {
    if (!this.stream.remuda.session.authors || !this.#order.isBrokenBy(this.document.replica, entries)) return false;
    this.rebase();
    this.document.addBase();
    return true;
  }

  /** Returns why a record is unreadable. The replica's end never passes such a record. */
  #take(batches: Batch[], isContinuous: boolean): RemudaError | null {
    const { replica } = this.document;
    const entries: Entry[] = [];
    let unreadable: RemudaError | null = null;
    let complete: Batch | undefined;
    const fresh = batches.filter(({ end }) => end.place > replica.place);
    const refusal = replica.admit(fresh.flatMap(readableEntries));
    if (fresh.some(({ records }) => records.length > 0)) this.#isFull = refusal !== null;
    if (refusal) return refusal;
    if (isContinuous && this.#restartIfMisordered(() => fresh.flatMap(readableEntries))) return null;
    for (const batch of fresh) {
      // A restored provider may have the records of a deleted document again.
      for (const record of this.document.isErased ? [] : batch.records) {
        const { payload, sealed, generation } = record;
        replica.note({ last: batch.end.place });
        this.publisher.noteKey(batch.end.place, Number(generation));
        const problem = authorProblem(record);
        if (problem) unreadable = problem;
        else if (payload) entries.push([payload, Number(batch.committedAtMs), record]);
        else if (!unreadable || sealed === "encryption/no-key") {
          const meaning = `A record of the document cannot be decrypted with a key of generation ${generation}.`;
          unreadable = new RemudaError({ code: sealed ?? "verify/aead", remedy: "surface", meaning });
        }
      }
      if (isContinuous && !unreadable) {
        replica.coverage.advance(batch);
        complete = batch;
      } else if (batch.records.length > 0) {
        replica.noteAhead(batch.end.place);
      }
    }
    if (entries.length > 0) {
      this.document.addVerified(entries);
      this.publisher.noteRecords(entries);
    }
    // The proof may still find the missing parts of an update.
    if (complete && !replica.coverage.needsProof) replica.joiner.expire(Number(complete.committedAtMs));
    return unreadable;
  }
}
