import type { StoreClient } from "../cbqs/store/client.js";
import type { LaneHead, PlaceKey, SnapshotStore } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { later, placeKey } from "../common/place.js";
import type { Entry } from "../documents/message.js";
import type { Replica } from "./replica.js";
import { Alarm, backoffMs, type Limited, REPORTED_ATTEMPT } from "./scheduling.js";
import type { ProviderOptions, PublishedSnapshot } from "./types.js";

/** A pause of this length publishes a snapshot, if a newcomer would download more without one. */
const QUIET_MS = 400;
/** Any change is published after this long, plus a second for each 20 kB of the document. */
const LATEST_MS = 20_000;
/** About what a record costs a newcomer beside its payload. */
const RECORD_BYTES = 400;
/** A refused snapshot is built again after this long, unless the document shrinks or a caller asks. */
export const REFUSED_MS = 600_000;

type SnapshotRoutes = Pick<StoreClient, "getSnapshot" | "putSnapshot">;

export interface PublisherClient {
  readonly archive: SnapshotRoutes & Pick<StoreClient, "heads" | "permissions" | "sealSnapshot">;
  readonly publishing: Limited;
  readonly canAppend: boolean;
  generation: number;
  noteGeneration(generation: number): void;
}

export interface PublisherOwner {
  readonly hub: PublisherClient | null;
  readonly signal: AbortSignal;
  readonly lane: string;
  readonly options: Pick<ProviderOptions, "snapshots">;
  readonly replica: Replica;
  readonly history: { readonly synced: boolean };
  readonly hasEdited: boolean;
  readonly isBeingProven: boolean;
  readonly observer: { published(snapshot: PublishedSnapshot): void; error(error: RemudaError): void } | null;
  changed(): void;
}

/** Publishes the snapshots of one document. Writers wait for different times, and the first one does it for all. */
export class Publisher {
  /** The place of the newest snapshot that is known to be stored. */
  covered: PlaceKey = "";
  error: RemudaError | null = null;
  /** How many callers wait for a snapshot. */
  waiters = 0;
  /** The last batch that was taken with a record under an earlier key. A later member cannot read it. */
  lastOutdated: PlaceKey = "";
  /** Whether the stored snapshot says that a proof is outstanding. It is replaced once that proof is made. */
  awaitsProof = false;
  readonly #quiet: Alarm;
  readonly #deadline: Alarm;
  /** A snapshot before this place is replaced, although it has every record. */
  #renews: PlaceKey = "";
  #generation = 0;
  #backlogBytes = 0;
  #attempts = 0;
  #isBusy = false;
  #mustReplace = false;
  /** The document's size when its snapshot was refused; null unless the last attempt was. */
  #refusedBytes: number | null = null;
  /** The code that was reported since the last success. */
  #reported = "";

  constructor(private readonly document: PublisherOwner) {
    this.#quiet = new Alarm(document.signal, () => this.#attempts === 0 && this.#run());
    this.#deadline = new Alarm(document.signal, () => this.#run());
  }

  /** Whether a snapshot under the active key has every record through `place`. */
  covers(place: PlaceKey): boolean {
    return place === "" || (this.covered >= place && this.#generation >= (this.document.hub?.generation ?? 0));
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

  noteSnapshot(place: PlaceKey, generation: number): void {
    if (place > this.covered) this.#backlogBytes = 0;
    this.covered = later(this.covered, place);
    this.#generation = Math.max(this.#generation, generation);
    this.#mustReplace = false;
  }

  noteRecords(entries: Entry[]): void {
    for (const [payload] of entries) this.#backlogBytes += RECORD_BYTES + payload.length;
    // The provider archives records only for its own store, so any other store gets a snapshot at each pause.
    const isWorthIt = this.#backlogBytes > Math.max(8_000, this.document.replica.storedBytes / 2);
    if (isWorthIt || !this.covered || this.document.options.snapshots) this.#quiet.postpone(this.#delay(QUIET_MS));
  }

  /** The stored snapshot is unusable or outdated, whatever its place. */
  replace(): void {
    this.covered = "";
    this.#mustReplace = true;
  }

  /** Publishes again unless a snapshot reaches `place`. A newcomer's proof starts at the snapshot. */
  renew(place: PlaceKey): void {
    this.#renews = place;
    this.schedule();
  }

  /** Forgets a refusal. The quota may have been raised. */
  retry(): void {
    if (this.#refusedBytes === null) return;
    this.#refusedBytes = this.error = null;
    this.#attempts = 0;
  }

  /** Called after each change of the document. */
  schedule(): void {
    if (!this.#isDue || this.#isBusy) return;
    const { replica, hub } = this.document;
    if (replica.storedBytes < 0.9 * (this.#refusedBytes ?? 0)) this.retry();
    const isUrgent =
      this.waiters > 0 ||
      this.#mustReplace ||
      this.#lacksProof ||
      this.#generation < (hub?.generation ?? 0) ||
      this.covered < this.lastOutdated;
    // A proxy may cut a large upload off instead of refusing it, so each megabyte lengthens the back-off.
    const retryMs = Math.min(backoffMs(this.#attempts) * (1 + replica.storedBytes / 1e6), REFUSED_MS);
    if (this.#attempts > 0) this.#deadline.within(this.#refusedBytes === null ? retryMs : REFUSED_MS);
    else if (isUrgent && hub?.canAppend) void this.#run();
    else if (isUrgent || !this.covered) this.#deadline.within(this.#delay(2_000));
    else this.#deadline.within(this.#delay(Math.min(LATEST_MS + replica.storedBytes / 20, 300_000)));
  }

  /** Gives the errors of an application's store a code. */
  async withStore<T>(archive: SnapshotRoutes, use: (store: SnapshotStore) => Promise<T>): Promise<T> {
    try {
      return await use(
        this.document.options.snapshots ?? {
          get: archive.getSnapshot,
          put: (lane, file) => archive.putSnapshot(lane, file),
        },
      );
    } catch (thrown) {
      throw RemudaError.is(thrown) ? thrown : RemudaError.client("client/snapshot-store", String(thrown), thrown);
    }
  }

  /** A synced replica has no gap and no unreadable record. Without its proof, each newcomer would replay its records. */
  get #isDue(): boolean {
    const { history, replica, isBeingProven } = this.document;
    const place = this.#renews > replica.place ? replica.last : later(replica.last, this.#renews);
    return history.synced && replica.isExact && !isBeingProven && !this.isFinished(place);
  }

  get #lacksProof(): boolean {
    const { replica, hub } = this.document;
    return this.awaitsProof && replica.completeness !== "indexed" && Boolean(hub?.canAppend);
  }

  async #run(): Promise<void> {
    const { hub } = this.document;
    if (!hub || !this.#isDue) return;
    if (this.#isBusy) return this.#quiet.within(QUIET_MS);
    this.#isBusy = true;
    this.#deadline.cancel();
    try {
      await hub.publishing(() => this.#publish(hub));
      this.#attempts = 0;
      this.#refusedBytes = this.error = null;
      this.#reported = "";
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const isRefused = error.code === "client/snapshot-refused";
      this.#refusedBytes = isRefused ? this.document.replica.storedBytes : null;
      this.#deadline.cancel();
      if (++this.#attempts >= REPORTED_ATTEMPT || isRefused) {
        this.error = error;
        if (this.#reported !== error.code) this.document.observer?.error(error);
        this.#reported = error.code;
      }
    }
    this.#isBusy = false;
    this.document.changed();
  }

  async #publish(hub: PublisherClient): Promise<void> {
    const { lane, replica } = this.document;
    const { archive } = hub;
    const heads = await archive.heads({ lanes: [lane] });
    // A generation that the provider has claimed before, and claims no longer, must not block snapshots.
    if (heads.generation < hub.generation) hub.generation = Number((await archive.permissions()).generation);
    hub.noteGeneration(heads.generation);
    for (const head of heads.lanes) this.noteIndex(head);
    const [{ end }, { generation }] = [replica, hub];
    // The store ignores a snapshot that is older than its own.
    if (end && this.covered > end.place && this.#isDue && !this.covers(replica.last))
      throw RemudaError.client("client/snapshot-store", "its snapshot is ahead of this client");
    if (!end || !this.#isDue || !hub.canAppend) return;
    const awaitsProof = replica.completeness === "indexed";
    const file = await archive.sealSnapshot(lane, end.receipt, replica.encode(), generation);
    await this.withStore(archive, (store) => store.put(lane, file, end.place + placeKey(0, generation)));
    this.noteSnapshot(end.place, generation);
    this.awaitsProof = awaitsProof;
    this.document.observer?.published({ brokerEpoch: end.brokerEpoch, sequence: end.sequence, bytes: file.length });
  }

  /** A member who only reads leaves the authors time for their upload. */
  #delay(ms: number): number {
    const { hasEdited, replica } = this.document;
    return (ms + (hasEdited ? 0 : replica.storedBytes / 1_500)) * (1 + Math.random() / 2);
  }
}
