import type { Remuda } from "../cbqs/remuda.js";
import { type StoreClient, storeClient } from "../cbqs/store/client.js";
import type { FollowedEvent, SnapshotStore } from "../cbqs/store/types.js";
import { notLoaded, RemudaError } from "../common/error.js";
import { mayPass } from "../common/restart.js";
import { WRONG_CLASS, wrongClassError } from "../documents/error.js";
import { RowStore } from "../documents/row-store.js";
import { Diagnosis } from "./diagnosis.js";
import { Document } from "./document.js";
import { Follower } from "./follower.js";
import { LaneCreator } from "./lane-creator.js";
import { MANY_DOCUMENTS } from "./outline-prover.js";
import { Prover } from "./prover.js";
import { Alarm, backoffMs, inParallel, limited, REPORTED_ATTEMPT, share, sharedController } from "./scheduling.js";
import type { Upkeep } from "./upkeep.js";

const hubs = new WeakMap<Remuda, Hub>();

/** What the documents of one client share. */
export class Hub {
  readonly store: RowStore;
  readonly archive: StoreClient;
  readonly lanes: LaneCreator;
  /** Many documents take turns, because the client's queue of requests is bounded. No kind delays another. */
  readonly sending = limited(32);
  readonly announcing = limited(8);
  readonly publishing = limited(4);
  readonly documents = new Set<Document>();
  /** The documents that have a provider, attached or not. */
  readonly provided = new Set<Document>();
  /** The application's store, for documents that are opened in the background. */
  snapshots: SnapshotStore | undefined;
  canAppend = false;
  /** Whether the grant covers all lanes. Null until that is known. */
  hasAllLanes: boolean | null = null;
  /** The newest encryption generation that was seen in use. */
  generation = 0;
  prover: Prover | null = null;
  #upkeep: Promise<Upkeep | undefined> | null = null;
  /** The first lanes that were opened. */
  readonly #lanes = new Set<string>();
  #followers: Follower[] = [];
  /** Lasts while a session is open, and already while the first one opens. */
  #connection: AbortController | null = null;
  #state = "";
  /** Whether no session has opened or failed yet. */
  #isFirst = true;
  #reencryptedFor = 0;

  static of(remuda: Remuda): Hub {
    const hub = hubs.get(remuda) ?? new Hub(remuda);
    hubs.set(remuda, hub);
    return hub;
  }

  private constructor(readonly remuda: Remuda) {
    this.store = RowStore.of(remuda);
    this.archive = storeClient(remuda);
    // In a burst of new documents, none is saved until the provider has created many lanes.
    this.lanes = new LaneCreator(remuda, () => {
      Diagnosis.of(remuda).progressMs.save = performance.now();
    });
    share(remuda);
    remuda.addEventListener("status", () => this.#onStatus());
    remuda.addEventListener("followed", (event) => {
      for (const follower of this.#followers) follower.onBatch((event as CustomEvent<FollowedEvent>).detail);
      if (this.usesOutline) this.#wakeUpkeep();
    });
    remuda.addEventListener("key", () => {
      for (const document of new Set([...this.documents, ...this.provided])) document.retryWithKey();
      this.wake();
    });
    this.#onStatus();
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  get isOffline(): boolean {
    return this.#state === "waiting" || this.#state === "closed";
  }

  /** Whether the documents are proven by the stream's outline. It costs the same for any number of them. */
  get usesOutline(): boolean {
    return this.#lanes.size > MANY_DOCUMENTS && this.hasAllLanes === true;
  }

  /** Why the client has ended, if it has. */
  get ended(): RemudaError | null {
    return this.remuda.ended;
  }

  attach(document: Document): void {
    if (document.isAttached) return;
    document.failure = this.ended;
    document.changed();
    if (document.failure) return;
    document.isAttached = true;
    this.documents.add(document);
    if (this.#lanes.size <= MANY_DOCUMENTS) this.#lanes.add(document.lane);
    this.follow(document);
  }

  detach(document: Document, failure: RemudaError | null = null): void {
    document.isAttached = false;
    document.failure ??= failure?.code === WRONG_CLASS ? wrongClassError() : failure;
    this.documents.delete(document);
    for (const follower of this.#followers) follower.remove(document);
    document.history.reset();
  }

  /** Gives the document to a follower that has room. */
  follow(document: Document): void {
    if (!this.#connection) return;
    let follower = this.#followers.find(({ documents, capacity }) => documents.size < capacity);
    if (!follower) {
      follower = new Follower(this, this.#connection.signal);
      this.#followers.push(follower);
    }
    follower.documents.add(document);
    this.#retry(document);
    follower.wake();
    // The first documents may have replayed a stretch before the client had many.
    if (this.#lanes.size > MANY_DOCUMENTS) this.#wakeUpkeep();
  }

  wake(): void {
    for (const follower of this.#followers) follower.wake();
  }

  /** After a key rotation every snapshot is encrypted again, because a later member gets only the new key. */
  noteGeneration(generation: number): void {
    this.generation = Math.max(this.generation, generation);
    if (this.generation <= this.#reencryptedFor || !this.canAppend || this.provided.size === 0 || !this.isOpen) return;
    this.#reencryptedFor = this.generation;
    this.#reencrypt().catch((thrown: unknown) => this.isOpen && this.report(thrown));
  }

  /** Opens a document without a provider, sends its stored edits and publishes its snapshot. Returns what prevented that. */
  async complete(lane: string, store: RowStore, snapshots?: SnapshotStore): Promise<RemudaError | null> {
    // Edits that an earlier release stored have no history mark. The page's open documents show what it would choose.
    const gc = [...this.provided].some(({ view }) => view?.gc === false) ? false : undefined;
    const document = new Document(snapshots ? { snapshots } : {}, null, null, gc);
    await document.load(this, lane, store);
    this.attach(document);
    return document.finish(true);
  }

  /** Reports an error that has no provider as a `failure` event of the client. */
  report(thrown: unknown): void {
    const failure = RemudaError.from(thrown).toFailure();
    if (failure.code === "client/closed") return;
    this.remuda.dispatchEvent(new CustomEvent("failure", { detail: { type: "failure", key: null, failure } }));
  }

  /** Only a client with many documents downloads the module. */
  #wakeUpkeep(): void {
    const signal = this.#connection?.signal;
    if (!signal) return;
    this.#upkeep ??= import("./upkeep.js")
      .then(({ Upkeep }) => new Upkeep(this, signal), notLoaded)
      .catch((thrown: unknown) => void this.report(thrown));
    void this.#upkeep.then((upkeep) => signal.aborted || upkeep?.wake());
  }

  #retry({ history, sender }: Document): void {
    history.retryAtMs = 0;
    sender.retry();
  }

  #onStatus(): void {
    const { connection } = this.remuda.status;
    const { ended } = this;
    if (connection === this.#state && !ended) {
      for (const follower of this.#followers) follower.onStatus();
      return;
    }
    this.#state = connection;
    this.#isFirst &&= connection === "idle" || connection === "connecting";
    for (const document of [...this.provided, ...this.documents]) {
      if (this.isOffline) document.early = null;
      document.changed();
    }
    if (this.#connection && this.isOpen && !ended) {
      // The first session has opened. The documents continue with what they have read over HTTP.
      for (const document of this.documents) this.#retry(document);
      this.noteGeneration(this.generation);
      this.wake();
    } else this.#reconnect(this.isOpen || (this.#isFirst && connection === "connecting"), ended);
    if (this.#connection && this.isOpen) void this.#sendStoredEdits(this.#connection.signal);
  }

  #reconnect(isConnected: boolean, ended: RemudaError | null): void {
    this.#connection?.abort();
    this.#connection = isConnected ? sharedController() : null;
    this.#followers = [];
    this.prover = this.#connection && new Prover(this, this.#connection.signal);
    this.#upkeep = null;
    this.#reencryptedFor = 0;
    for (const document of this.documents) {
      if (ended) this.detach(document, ended);
      document.history.reset();
      this.follow(document);
    }
  }

  /** Tries until the storage can be read, or the connection ends. */
  async #sendStoredEdits(signal: AbortSignal, failures = 0): Promise<void> {
    try {
      const lanes = await this.store.lanesWithEdits();
      await this.#completeAll(lanes, (lane) => this.complete(lane, this.store, this.snapshots));
    } catch (thrown) {
      if (failures === 0) this.report(thrown);
      if (mayPass(RemudaError.from(thrown)))
        new Alarm(signal, () => this.#sendStoredEdits(signal, failures + 1)).within(
          backoffMs(failures + REPORTED_ATTEMPT),
        );
    }
  }

  async #reencrypt(): Promise<void> {
    const { generation, lanes } = await this.archive.dueLanes();
    const outdated = lanes.filter((head) => head.generation < generation).map(({ lane }) => lane);
    // Members start at different lanes, and each skips what another has done.
    outdated.push(...outdated.splice(0, Math.random() * outdated.length));
    await this.#completeAll(outdated, (lane) => this.complete(lane, RowStore.inMemory()));
  }

  #completeAll(lanes: string[], complete: (lane: string) => Promise<RemudaError | null>): Promise<void> {
    return inParallel(lanes, async (lane) => {
      if (!this.isOpen || [...this.provided, ...this.documents].some((document) => document.lane === lane)) return;
      const error = await complete(lane);
      if (error) this.report(error);
    });
  }
}
