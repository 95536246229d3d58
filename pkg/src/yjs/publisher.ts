import type { LaneHead, PlaceKey, SnapshotStore } from "../cbqs/store/types.js";
import { backoffMs } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { later, placeKey } from "../common/place.js";
import { Alarm, type Failures, oneMore } from "../common/scheduling.js";
import { costOfContent } from "../documents/cost.js";
import type { Entry } from "../documents/message.js";
import type { Document } from "./document.js";
import type { Stream } from "./stream.js";

/** A pause of this length publishes a snapshot, if a newcomer would download more without one. */
const QUIET_MS = 400;
/** Any change is published after this long, plus a second for each 20 kB of the document. */
const LATEST_MS = 20_000;
/** About what a record costs a newcomer beside its payload. */
const RECORD_BYTES = 400;
/** A refused snapshot is built again after this long, unless the document shrinks or a caller asks. */
export const REFUSED_MS = 600_000;

/** Publishes the snapshots of one document. Writers wait for different times, and the first one does it for all. */
export class Publisher {
  /** The place of the newest snapshot that is known to be stored. */
  covered: PlaceKey = "";
  /** How many callers wait for a snapshot. */
  #waiters = 0;
  /** The last batch that was taken with a record under an earlier key. A later member cannot read it. */
  #lastOutdated: PlaceKey = "";
  /** Whether the stored snapshot says that a proof is outstanding. It is replaced once that proof is made. */
  #awaitsProof = false;
  readonly #quiet: Alarm;
  readonly #deadline: Alarm;
  #generation = 0;
  #backlogBytes = 0;
  #isBusy = false;
  #mustReplace = false;
  /** `refusedBytes` is the document's size, if the last attempt was refused. Each code is `reported` once. */
  #failures: Failures & { refusedBytes?: number | undefined; reported?: string | undefined } = {};

  constructor(
    private readonly document: Document,
    private readonly stream: Stream,
    private readonly lane: string,
    private readonly isBeingProven: () => unknown,
  ) {
    this.#quiet = new Alarm(document.signal, () => !this.#failures.attempts && this.#run());
    this.#deadline = new Alarm(document.signal, () => this.#run());
  }

  get error(): RemudaError | undefined {
    return this.#failures.error;
  }

  /** Whether the records after the snapshot cost a reader enough to publish another. */
  get hasBacklog(): boolean {
    return this.#backlogBytes > Math.max(8_000, this.document.replica.storedBytes / 2);
  }

  /** Publishes without delay until `wait` has ended. */
  hurryFor(wait: Promise<void>): Promise<void> {
    this.#waiters += 1;
    this.document.changed();
    return wait.finally(() => this.#waiters--);
  }

  /** Whether a snapshot under the active key has every record through `place`. */
  covers(place: PlaceKey): boolean {
    return place === "" || (this.covered >= place && this.#generation >= this.stream.generation);
  }

  /** Whether such a snapshot is stored, and this writer has no finished proof to add to it. */
  isFinished(place: PlaceKey): boolean {
    return this.covers(place) && (place === "" || !this.#lacksProof);
  }

  noteIndex({ snapshot, generation }: LaneHead): void {
    if (this.document.options.snapshots || this.#mustReplace) return;
    // A restored provider may have the records, and lack their snapshot.
    if (snapshot < this.covered) this.covered = snapshot;
    this.noteSnapshot(snapshot, generation);
  }

  noteSnapshot(place: PlaceKey, generation: number, awaitsProof = this.#awaitsProof): void {
    this.#awaitsProof = awaitsProof;
    if (place > this.covered) this.#backlogBytes = 0;
    this.covered = later(this.covered, place);
    this.#generation = Math.max(this.#generation, generation);
    this.#mustReplace = false;
  }

  noteKey(place: PlaceKey, generation: number): void {
    this.stream.noteGeneration(generation);
    if (generation < this.stream.generation) this.#lastOutdated = place;
  }

  /** The provider has lost its history. */
  forgetPlaces(): void {
    this.covered = this.#lastOutdated = "";
  }

  noteRecords(entries: Entry[]): void {
    for (const [payload] of entries) this.#backlogBytes += RECORD_BYTES + payload.length;
    // The provider archives records only for its own store, so any other store gets a snapshot at each pause.
    if (this.hasBacklog || !this.covered || this.document.options.snapshots)
      this.#quiet.postpone(this.#delay(QUIET_MS));
  }

  /** The stored snapshot is unusable or outdated, whatever its place. */
  replace(): void {
    this.covered = "";
    this.#mustReplace = true;
  }

  /** Forgets a refusal. The quota may have been raised. */
  retry(): void {
    if (this.#failures.refusedBytes !== undefined) this.#failures = { reported: this.#failures.reported };
  }

  /** Called after each change of the document. */
  schedule(): void {
    if (!this.#isDue || this.#isBusy) return;
    const { replica } = this.document;
    if (replica.storedBytes < 0.9 * (this.#failures.refusedBytes ?? 0)) this.retry();
    const { attempts, refusedBytes } = this.#failures;
    const isUrgent =
      this.#waiters > 0 ||
      this.#mustReplace ||
      this.#lacksProof ||
      this.#generation < this.stream.generation ||
      this.covered < this.#lastOutdated;
    // A proxy may cut a large upload off instead of refusing it, so each megabyte lengthens the back-off.
    const retryMs = Math.min(backoffMs(attempts) * (1 + replica.storedBytes / 1e6), REFUSED_MS);
    if (attempts && refusedBytes === undefined) this.#deadline.retryWithin(retryMs);
    else if (attempts) this.#deadline.within(REFUSED_MS);
    else if (isUrgent && this.stream.canAppend) void this.#run();
    else if (isUrgent || !this.covered) this.#deadline.within(this.#delay(2_000));
    else this.#deadline.within(this.#delay(Math.min(LATEST_MS + replica.storedBytes / 20, 300_000)));
  }

  /** Gives the errors of an application's store a code. */
  async withStore<T>(use: (store: SnapshotStore) => Promise<T>): Promise<T> {
    const { getSnapshot: get, putSnapshot: put } = this.stream.archive;
    try {
      return await use(this.document.options.snapshots ?? { get, put });
    } catch (thrown) {
      throw RemudaError.is(thrown) ? thrown : RemudaError.client("client/snapshot-store", String(thrown), thrown);
    }
  }

  /** A synced replica has no gap and no unreadable record. Without its proof, each newcomer would replay its records. */
  get #isDue(): boolean {
    const { isSynced, replica } = this.document;
    return isSynced && replica.isExact && !this.isBeingProven() && !this.isFinished(replica.last);
  }

  get #lacksProof(): boolean {
    return this.#awaitsProof && !this.document.replica.coverage.needsProof && this.stream.canAppend;
  }

  async #run(): Promise<void> {
    if (!this.#isDue) return;
    if (this.#isBusy) return this.#quiet.within(QUIET_MS);
    this.#isBusy = true;
    this.#deadline.cancel();
    try {
      await this.stream.turns.snapshot(() => this.#publish());
      this.#failures = {};
    } catch (thrown) {
      const [problem, { reported }] = [RemudaError.from(thrown), this.#failures];
      const refusedBytes = problem.code === "client/snapshot-refused" ? this.document.replica.storedBytes : undefined;
      const { error, ...failures } = oneMore(this.#failures, problem, refusedBytes !== undefined);
      this.#failures = { ...failures, error, refusedBytes, reported: error?.code ?? reported };
      this.#deadline.cancel();
      if (error && error.code !== reported) this.document.observer?.error(error);
    }
    this.#isBusy = false;
    this.document.changed();
  }

  async #publish(): Promise<void> {
    const { stream, lane } = this;
    const [{ replica }, { archive }] = [this.document, stream];
    const heads = await archive.heads({ lanes: [lane] });
    // A generation that the provider has claimed before, and claims no longer, must not block snapshots.
    const known = heads.generation < stream.generation ? await archive.permissions() : stream;
    stream.noteGeneration(heads.generation, Number(known.generation));
    for (const head of heads.lanes) this.noteIndex(head);
    const [{ end }, { generation }] = [replica, stream];
    // The store ignores a snapshot that is older than its own.
    if (end && this.covered > end.place && this.#isDue && !this.covers(replica.last))
      throw RemudaError.client("client/snapshot-store", "its snapshot is ahead of this client");
    if (!end || !this.#isDue || !stream.canAppend) return;
    const awaitsProof = replica.coverage.needsProof;
    const content = replica.encode();
    // No reader would take it, and the provider would let the records that it covers expire.
    if (costOfContent(content).verdict !== "within-limits")
      throw RemudaError.client("client/snapshot-refused", "it exceeds the limits of a document; split the document");
    const file = await archive.sealSnapshot(lane, end.receipt, content, generation);
    await this.withStore((store) => store.put(lane, file, end.place + placeKey(0, generation)));
    this.noteSnapshot(end.place, generation, awaitsProof);
    this.document.observer?.published({ brokerEpoch: end.brokerEpoch, sequence: end.sequence, bytes: file.length });
  }

  /** A member who only reads leaves the authors time for their upload. */
  #delay(ms: number): number {
    const { hasEdited, replica } = this.document;
    return (ms + (hasEdited ? 0 : replica.storedBytes / 1_500)) * (1 + Math.random() / 2);
  }
}
