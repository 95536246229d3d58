import type { Remuda } from "../cbqs/page/remuda.js";
import type { SnapshotStore } from "../cbqs/store/types.js";
import { backoffMs, onOnline } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { mayPass } from "../common/restart.js";
import { Alarm, inParallel, REPORTED_ATTEMPT, share } from "../common/scheduling.js";
import { onErased } from "../documents/erased.js";
import { WRONG_CLASS, wrongClassError } from "../documents/error.js";
import { RowStore } from "../documents/row-store.js";
import { followDiscards } from "./discard.js";
import { Document } from "./document.js";
import { Follower } from "./follower.js";
import { IdleEnds } from "./idle-ends.js";
import { Link, type Links } from "./link.js";
import { MANY_DOCUMENTS, Prover } from "./prover.js";
import { isOpened } from "./state.js";
import { Stream } from "./stream.js";

const hubs = new WeakMap<Remuda, Hub>();

/** A writer publishes at most this many documents in a connection that others have left without a snapshot. */
const IDLE_DOCUMENTS = 8;

/** The parts that last while a session is open, and already while the first one opens. */
interface Connection {
  readonly end: AbortController;
  readonly followers: Follower[];
  readonly prover: Prover;
  idleEnds?: IdleEnds;
  /** The generation whose snapshots were checked. */
  reencrypted: number;
}

/** Gives the documents of one client to the parts of each connection. */
export class Hub extends Stream implements Links {
  store: RowStore;
  readonly attached = new Set<Link>();
  /** The documents that have a provider, attached or not. */
  readonly provided = new Set<Link>();
  /** Such a client stores no document, so each call would replay the same batches. */
  isForOneCall = false;
  /** The application's store, for documents that are opened in the background. */
  #snapshots: SnapshotStore | undefined;
  /** The first lanes that were opened. */
  readonly #lanes = new Set<string>();
  #connection: Connection | undefined;
  #status = "";
  /** Whether no session has opened or failed yet. */
  #isFirst = true;

  static of(remuda: Remuda): Hub {
    return hubs.get(remuda) ?? new Hub(remuda);
  }

  private constructor(remuda: Remuda) {
    super(remuda);
    this.store = RowStore.of(remuda);
    hubs.set(remuda, this);
    remuda.addEventListener("status", () => this.#onStatus());
    // Another page's held edits have become the user's own.
    remuda.addEventListener("settled", () => this.#connection && this.#sendStoredEdits(this.#connection.end.signal));
    followDiscards(remuda, () => [...this.provided, ...this.attached]);
    onErased(remuda, (lanes) => this.erase(lanes));
    remuda.addEventListener("key", () => {
      for (const link of new Set([...this.attached, ...this.provided])) {
        if (link.outbox.awaitsKey) link.outbox.import().catch((thrown: unknown) => link.document.report(thrown));
        link.retry();
      }
      this.wake();
    });
    this.#onStatus();
  }

  get prover(): Prover | undefined {
    return this.#connection?.prover;
  }

  /** Whether even recent batches are proven by the stream's outline. It costs the same for any number of documents. */
  get usesOutline(): boolean {
    return (this.isForOneCall || this.#lanes.size > MANY_DOCUMENTS) && this.permissions?.lanes === null;
  }

  /** Loads the document of a provider. */
  provide(link: Link): Promise<void> {
    this.#snapshots ??= link.document.options.snapshots;
    return link.load(this.provided.add(link));
  }

  /** Finishes the document of a destroyed provider. `sends` says whether that was connected. */
  async release(link: Link, sends: boolean): Promise<void> {
    const publishes = link.document.hasEdited || link.document.pending > 0;
    if (sends && publishes) this.attach(link);
    const error = await link.finish(publishes, () => this.provided.delete(link));
    if (error && publishes) this.report(error);
  }

  attach(link: Link): void {
    if (this.attached.has(link) || !isOpened(link.document.state)) return;
    link.document.apply("attach");
    this.attached.add(link);
    if (this.#lanes.size <= MANY_DOCUMENTS) this.#lanes.add(link.lane);
    this.follow(link);
  }

  detach(link: Link, failure?: RemudaError): void {
    link.document.apply("detach", failure?.code === WRONG_CLASS ? wrongClassError() : failure);
    this.attached.delete(link);
    for (const follower of this.#connection?.followers ?? []) follower.remove(link);
  }

  erase(lanes: ReadonlySet<string>): void {
    for (const { lane, document, history } of new Set([...this.provided, ...this.attached]))
      if (lanes.has(lane) && !document.isErased) history.erase();
  }

  /** Gives the document to a follower that has room. */
  follow(link: Link): void {
    const [connection, { ended }] = [this.#connection, this.remuda];
    link.document.apply("interrupt");
    if (ended) this.detach(link, ended);
    if (ended || !connection) return;
    const { followers, end } = connection;
    const hasRoom = ({ links, capacity }: Follower): boolean => links.size < capacity;
    if (!followers.some(hasRoom)) followers.push(new Follower(this, end.signal));
    link.retry();
    followers.find(hasRoom)?.add(link);
    if (this.#lanes.size > MANY_DOCUMENTS) connection.idleEnds ??= new IdleEnds(this, end.signal);
  }

  wake(): void {
    for (const follower of this.#connection?.followers ?? []) follower.wake();
  }

  /** After a key rotation every snapshot is encrypted again, because a later member gets only the new key. */
  override noteGeneration(generation: number, known?: number): void {
    if (generation > this.generation) for (const { document } of this.attached) document.changed();
    super.noteGeneration(generation, known);
    const connection = this.isOpen && this.#connection;
    if (!connection || this.generation <= connection.reencrypted || !this.canAppend || this.provided.size === 0) return;
    connection.reencrypted = this.generation;
    this.#reencrypt().catch((thrown: unknown) => this.isOpen && this.report(thrown));
  }

  /** Opens a document without a provider, sends its stored edits and publishes its snapshot. Returns what prevented that. */
  async complete(
    lane: string,
    rows = RowStore.inMemory(),
    snapshots?: SnapshotStore,
  ): Promise<RemudaError | undefined> {
    // Edits that an earlier release stored have no history mark. The page's open documents show what it would choose.
    const gc = [...this.provided].some(({ document }) => document.view?.gc === false) ? false : undefined;
    const link = new Link(new Document(snapshots ? { snapshots } : {}, null, null, gc), this, rows, lane);
    await link.load(this.provided);
    link.document.apply("open");
    this.attach(link);
    return link.finish(true);
  }

  #onStatus(): void {
    const { status, ended } = this.remuda;
    if (status.connection === this.#status && !ended) return;
    this.#status = status.connection;
    this.#isFirst &&= this.#status === "idle" || this.#status === "connecting";
    for (const { document } of [...this.provided, ...this.attached]) {
      if (this.isOffline) document.setEarly(null);
      document.changed();
    }
    if (this.#connection && this.isOpen && !ended) {
      // The first session has opened. The documents continue with what they have read over HTTP.
      for (const link of this.attached) link.retry();
      this.noteGeneration(this.generation);
      this.wake();
    } else {
      this.#connection?.end.abort();
      this.#connection = this.isOpen || (this.#isFirst && this.#status === "connecting") ? this.#connect() : undefined;
      for (const link of this.attached) this.follow(link);
    }
    if (this.#connection && this.isOpen) void this.#sendStoredEdits(this.#connection.end.signal);
  }

  #connect(): Connection {
    const end = new AbortController();
    share(end.signal);
    const stopListening = onOnline(() => {
      for (const link of this.attached) link.retry();
      this.wake();
    });
    end.signal.addEventListener("abort", stopListening);
    return { end, followers: [], prover: new Prover(this, end.signal), reencrypted: -1 };
  }

  /** Tries until the storage can be read, or the connection ends. */
  async #sendStoredEdits(signal: AbortSignal, failures = 0): Promise<void> {
    try {
      const lanes = new Set(await this.store.lanesWith("edit"));
      const reads = [...this.attached].filter(({ lane }) => lanes.has(lane)).map(({ tabRows }) => tabRows.read());
      await Promise.all([...reads, this.#completeAll([...lanes], this.store, this.#snapshots)]);
    } catch (thrown) {
      if (failures === 0) this.report(thrown);
      const retry = new Alarm(signal, () => this.#sendStoredEdits(signal, failures + 1));
      if (mayPass(RemudaError.from(thrown))) retry.retryWithin(backoffMs(failures + REPORTED_ATTEMPT));
    }
  }

  async #reencrypt(): Promise<void> {
    const { generation, lanes, idle = [] } = await this.archive.dueLanes();
    const outdated = lanes.filter((head) => head.generation < generation).map(({ lane }) => lane);
    // Edits that no snapshot covers are never hidden, so their deleted text would stay readable.
    const uncovered = rotated(idle).slice(0, IDLE_DOCUMENTS);
    await this.#completeAll([...new Set([...rotated(outdated), ...uncovered])]);
  }

  #completeAll(lanes: string[], store?: RowStore, snapshots?: SnapshotStore): Promise<void> {
    return inParallel(lanes, async (lane) => {
      if (!this.isOpen || [...this.provided, ...this.attached].some((link) => link.lane === lane)) return;
      const error = await this.complete(lane, store, snapshots);
      if (error) this.report(error);
    });
  }
}

/** Members start at different lanes, and each skips what another has done. */
function rotated(lanes: string[]): string[] {
  const first = Math.floor(Math.random() * lanes.length);
  return [...lanes.slice(first), ...lanes.slice(0, first)];
}
