import * as Y from "yjs";
import type { StoreClient } from "../cbqs/store/client.js";
import type { Batch, Heads, LaneHead, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode, isDamage } from "../common/failure.js";
import { later, recordsBetween } from "../common/place.js";
import { unpack } from "../documents/content.js";
import { documentError } from "../documents/error.js";
import type { Entry } from "../documents/message.js";
import { readMarks } from "../documents/proof-mark.js";
import { authorProblem } from "./author-problem.js";
import type { Contents } from "./bundle.js";
import type { Publisher } from "./publisher.js";
import { GAP_ACCEPTED, type Replica } from "./replica.js";
import { Alarm, backoffMs, REPORTED_ATTEMPT } from "./scheduling.js";
import type { ProviderOptions } from "./types.js";
import { applyAll, hasOrphans } from "./updates.js";

/** An update that builds on a missing one waits this long for its author, and then as long for any other member. */
const ORPHAN_MS = 2_500;
/** The end of a replay is stored if it lies this many records after the stored one. */
const STORED_AFTER_RECORDS = 4;

export interface HistoryClient {
  readonly archive: Pick<StoreClient, "history" | "openSnapshot" | "getSnapshot" | "putSnapshot">;
  readonly generation: number;
  readonly prover: { wake(delayMs?: number): void } | null;
  noteGeneration(generation: number): void;
}

export interface HistoryOwner {
  readonly hub: HistoryClient | null;
  readonly signal: AbortSignal;
  readonly observer: object | null;
  readonly lane: string;
  readonly options: Pick<ProviderOptions, "snapshots">;
  readonly view: Y.Doc | null;
  readonly replica: Replica;
  readonly publisher: Publisher;
  addVerified(entries: Entry[]): void;
  showVerified(updates: Uint8Array[]): void;
  repair(theirs: Y.Snapshot): void;
  report(thrown: unknown): void;
  changed(): void;
}

/** Brings the replica of one document up to the head of the stream, and knows whether it is complete. */
export class History {
  synced = false;
  /** The stream's head in this connection; null until the document has asked. */
  target: PlaceKey | null = null;
  /** Every batch through this place that can be had was taken. */
  seen: PlaceKey = "";
  /** Why the last attempt left the document incomplete. */
  problem: RemudaError | null = null;
  /** The problem, once it has lasted long enough to be reported. */
  error: RemudaError | null = null;
  retryAtMs = 0;
  /** Whether the next attempt is to continue without what it cannot get. */
  acceptsGap = false;
  /** How many callers wait for the proof that no batch was left out. */
  proofWaiters = 0;
  /** Why that proof has failed in this connection. */
  proofError: RemudaError | null = null;
  #attempts = 0;
  /** The index entry under which history was found missing. While it stays the same, nothing is downloaded again. */
  #missingAt: string | null = null;
  /** Since when some updates wait for others that are not there. */
  orphanedAtMs: number | null = null;
  readonly #alarm: Alarm;

  constructor(private readonly document: HistoryOwner) {
    this.#alarm = new Alarm(document.signal, () => {
      this.evaluate();
      document.changed();
    });
  }

  /** Whether other members are to be asked for content. */
  get needsRepair(): boolean {
    return this.error !== null || performance.now() > (this.orphanedAtMs ?? Infinity) + ORPHAN_MS;
  }

  /** Whether it is known which edits the stream lacks. */
  get isCurrent(): boolean {
    return this.target !== null && (this.seen >= this.target || this.problem !== null);
  }

  /** The subscription was interrupted. */
  reset(): void {
    this.target = null;
    this.synced = false;
    this.#missingAt = null;
    this.document.changed();
  }

  fail(problem: RemudaError, isCertain = false): void {
    this.#attempts += 1;
    this.problem = problem;
    this.synced = false;
    this.retryAtMs = performance.now() + backoffMs(this.#attempts);
    if (isCertain || this.#attempts >= REPORTED_ATTEMPT) this.error = problem;
    this.document.changed();
  }

  /** Decides `synced`, while a subscription follows the document. */
  evaluate(): void {
    const { replica, view } = this.document;
    if (this.target === null || this.problem) return;
    this.synced = replica.place >= this.target && replica.isExact;
    if (!this.synced) return;
    if (replica.completeness === "indexed") this.document.hub?.prover?.wake();
    const isOrphaned = !replica.hasAcceptedGap && (!view || hasOrphans(view)) && hasOrphans(replica.doc);
    if (isOrphaned && !this.#settleOrphans()) return;
    this.#attempts = 0;
    this.error = this.orphanedAtMs = null;
  }

  /**
   * Any writer can append an update that builds on nothing. If a proof shows that the provider has left nothing out,
   * the document continues without that update. Returns whether it does so now.
   */
  #settleOrphans(): boolean {
    const { replica, observer } = this.document;
    const cause = "some updates build on others that are not there";
    const isIndexed = replica.completeness === "indexed";
    this.orphanedAtMs ??= performance.now();
    if (isIndexed ? this.proofError || !observer : replica.hasFailedToProve) {
      this.fail(documentError("client/history-missing", cause));
    } else if (isIndexed || performance.now() < this.orphanedAtMs + 2 * ORPHAN_MS) {
      this.synced = false;
      this.#alarm.within(500);
    } else {
      this.document.addVerified([GAP_ACCEPTED]);
      this.document.report(documentError("client/not-an-update", cause));
    }
    return this.synced;
  }

  /** Takes a batch of the subscription, which has no batch between the place `after` and this one. */
  follow(batch: Batch, after: PlaceKey): void {
    const { replica } = this.document;
    const unreadable = this.#take([batch], after <= replica.place);
    this.seen = later(this.seen, batch.end.place);
    if (unreadable && !this.problem) this.fail(unreadable);
  }

  /** Fetches what the subscription will not replay. `signal` is aborted when the connection ends. */
  async catchUp(hub: HistoryClient, heads: Heads, signal: AbortSignal, contents?: Contents): Promise<void> {
    const { replica, lane, publisher } = this.document;
    const target = heads.checkpoint?.place ?? "";
    let problem: RemudaError | null = null;
    try {
      const head = heads.lanes.find((entry) => entry.lane === lane);
      if (!head) throw RemudaError.client("client/snapshot-store", `it did not answer for lane ${lane}`);
      replica.last = later(head.last, replica.last);
      publisher.noteIndex(head);
      await this.#fetch(hub, heads, head, signal, contents?.after === replica.place ? contents : undefined);
    } catch (thrown) {
      problem = RemudaError.from(thrown);
    }
    if (signal.aborted) return;
    this.target = target;
    this.seen = later(this.seen, problem ? target : replica.place);
    this.problem = problem;
    if (problem) this.fail(problem, problem.code === "client/history-missing");
    else this.document.changed();
  }

  async #fetch(
    hub: HistoryClient,
    heads: Heads,
    head: LaneHead,
    signal: AbortSignal,
    contents?: Contents,
  ): Promise<void> {
    const { checkpoint, replayFrom } = heads;
    const { replica, lane, options } = this.document;
    const { acceptsGap } = this;
    // A replay proves that no batch was left out. It is preferred while it is short.
    const canReplay = (): boolean => !this.problem && !acceptsGap && replica.place >= replayFrom;
    const needsMore = this.problem || (!canReplay() && head.last > replica.place);
    const mayHaveNewer = options.snapshots ? head.last : head.snapshot > (replica.isExact ? "" : replica.place);
    const unusable = needsMore && mayHaveNewer ? await this.#hydrate(hub, contents?.snapshot) : null;
    signal.throwIfAborted();
    // The bundled page starts after the bundled snapshot.
    let page = unusable ? undefined : contents?.page;
    if (canReplay()) return page && this.#replay(hub, page);
    const isMissing = (expired: PlaceKey): boolean => expired > later(replica.place, replica.imported ?? "");
    let problem: RemudaError | null = null;
    let after = replica.place;
    const { rollbacks } = replica;
    if (isMissing(head.expired)) {
      problem = unusable ?? documentError("client/history-missing", "records expired before a snapshot had them");
      if (this.#missingAt === head.expired && !acceptsGap) throw problem;
    }
    while (after < head.last) {
      const { expired, batches } = await hub.archive.history(lane, after, page, signal);
      if (replica.rollbacks !== rollbacks) throw documentError("client/stream-rolled-back");
      page = undefined;
      const end = batches.at(-1)?.end.place ?? expired;
      if (end <= after || (!problem && isMissing(expired)))
        throw RemudaError.client("client/snapshot-store", "its history does not match its index");
      const unreadable = this.#take(batches, !problem);
      problem ??= unreadable;
      after = end;
    }
    // What waits for a key or for the store is not lost, so it must not be replaced.
    if (
      problem &&
      (!acceptsGap ||
        hasCode(problem, [
          "encryption/no-key",
          "client/snapshot-store",
          "client/snapshot-refused",
          "client/author-unchecked",
          "client/authors-off",
        ]))
    ) {
      this.#missingAt = head.expired;
      throw problem;
    }
    replica.assume(checkpoint, heads.claim);
    if (!acceptsGap) return;
    this.acceptsGap = false;
    this.document.addVerified([GAP_ACCEPTED]);
    this.document.publisher.replace();
  }

  /** Takes a page that has every batch of the stream after the replica's end. */
  async #replay({ archive }: HistoryClient, page: Uint8Array): Promise<void> {
    const { replica, lane } = this.document;
    const { end, rollbacks } = replica;
    if (!end) return;
    // The subscription replays the same batches if this fails, and tells a rollback from a false proof.
    const [answer] = await Promise.allSettled([archive.history(lane, end.place, page)]);
    if (answer.status === "rejected" || replica.rollbacks !== rollbacks) return;
    const { batches } = answer.value;
    if (!batches.every(({ previous }, index) => previous === (batches[index - 1]?.end ?? end).checkpoint)) return;
    const unreadable = this.#take(batches, true);
    if (unreadable) throw unreadable;
    // Batches without a record of the lane write no row, so the next start would download them again.
    if (recordsBetween(replica.storedPlace, replica.place) < STORED_AFTER_RECORDS) return;
    replica.storeEnd();
    this.document.showVerified([]);
  }

  /** Returns why the snapshot cannot be used. The records that it covers may still be there. */
  async #hydrate(hub: HistoryClient, bundled?: Uint8Array): Promise<RemudaError | null> {
    const { replica, lane, publisher } = this.document;
    try {
      const file = bundled ?? (await publisher.withStore(hub.archive, (store) => store.get(lane)));
      if (!file) return null;
      const { end, generation, content } = await hub.archive.openSnapshot(lane, file);
      const updates = replica.hydrate(content, end);
      hub.noteGeneration(Number(generation));
      publisher.noteSnapshot(end.place, Number(generation));
      publisher.awaitsProof = readMarks(unpack(content)).unproven !== null;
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
      return error;
    }
  }

  /** Returns why a record is unreadable. The replica's end never passes such a record. */
  #take(batches: Batch[], isContinuous: boolean): RemudaError | null {
    const { replica, hub, publisher } = this.document;
    const entries: Entry[] = [];
    let unreadable: RemudaError | null = null;
    let complete: Batch | undefined;
    for (const batch of batches.filter(({ end }) => end.place > replica.place)) {
      for (const record of batch.records) {
        const { payload, sealed, generation } = record;
        replica.last = later(replica.last, batch.end.place);
        hub?.noteGeneration(Number(generation));
        if (generation < (hub?.generation ?? 0)) publisher.lastOutdated = batch.end.place;
        const problem = authorProblem(record);
        if (problem) unreadable = problem;
        else if (payload) entries.push([payload, Number(batch.committedAtMs), record]);
        else if (!unreadable || sealed === "encryption/no-key") {
          const meaning = `A record of the document cannot be decrypted with a key of generation ${generation}.`;
          unreadable = new RemudaError({ code: sealed ?? "verify/aead", remedy: "surface", meaning });
        }
      }
      if (!isContinuous || unreadable) continue;
      replica.advance(batch);
      complete = batch;
    }
    if (entries.length > 0) {
      this.document.addVerified(entries);
      publisher.noteRecords(entries);
    }
    // The proof may still find the missing parts of an update.
    if (complete && replica.completeness !== "indexed") replica.joiner.expire(Number(complete.committedAtMs));
    return unreadable;
  }
}
