import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { typistOf } from "../access/start/typist.js";
import { documentItem } from "../cbqs/page/document-items.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { TransitionItem } from "../cbqs/types.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import type { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { allowProxy } from "../common/proxy.js";
import { completenessOf } from "../documents/coverage.js";
import { mayUseDisk } from "../documents/database.js";
import { disputedError, documentError, unacceptedError, WRONG_CLASS } from "../documents/error.js";
import { Diagnosis } from "./diagnosis.js";
import { discardEdits, followClientId } from "./discard.js";
import { Document } from "./document.js";
import type { Edits } from "./edits.js";
import { Emitter } from "./emitter.js";
import { Hub } from "./hub.js";
import { laneNonce, lanesOf } from "./lanes.js";
import { Link } from "./link.js";
import { guardListeners, isInTransaction, onStuck } from "./listeners.js";
import { onLocalUpdate } from "./local-updates.js";
import { Members } from "./members.js";
import { onceObserved } from "./observed.js";
import { Preview } from "./preview.js";
import { SafetyNet } from "./safety-net.js";
import { Stall, type Wait } from "./stall.js";
import { Startup } from "./startup.js";
import { isOpened, type State } from "./state.js";
import { claim, Subdocuments } from "./subdocuments.js";
import type { Completeness, DocumentAuthor, DurablePlace, ProviderOptions, PublishedSnapshot, Room } from "./types.js";
import { UnsentEdits } from "./unsent-edits.js";
import { encodeState } from "./updates.js";

const ROLLED_BACK = /* @__PURE__ */ documentError("client/stream-rolled-back");
const UNACCEPTED = /* @__PURE__ */ unacceptedError();
const DISPUTED = /* @__PURE__ */ disputedError();
/** The code of a `closed` event: that of a server which took a decision. */
const CLOSED = 4_400;

function checkRoom(room: Room): void {
  if (typeof room !== "string" && !room?.awareness) throw invalid("room", "a name or { document, awareness }", room);
}

/** The events of a {@link RemudaProvider}, as `y-websocket` has them, and what only a verified stream can tell. */
export interface ProviderEvents {
  status(event: { status: "connecting" | "connected" | "disconnected" }): void;
  /** Whether `doc` holds everything that the stream held when it was connected. */
  sync(isSynced: boolean): void;
  synced(isSynced: boolean): void;
  /** The connection is gone: it comes back by itself. */
  "connection-close"(event: null, provider: RemudaProvider): void;
  /** Something failed, or the document has made no progress for some seconds. No edit was dropped. */
  "connection-error"(error: RemudaError, provider: RemudaProvider): void;
  /** Connecting again by itself cannot help: `connect` tries again. */
  closed(event: { code: number; reason: string; error: RemudaError }, provider: RemudaProvider): void;
  /** `synced`, `pendingDurable`, `stored`, `archived`, `error`, `saveError` or `historyError` has changed. */
  "sync-status"(event: { pending: number }): void;
  snapshot(snapshot: PublishedSnapshot): void;
  /** `durable` has moved. The batches of other lanes move it too. */
  durable(place: DurablePlace): void;
  assurance(assurance: "none" | "lane-set"): void;
  /** The provider began another broker epoch. */
  epoch(transition: TransitionItem): void;
  /** The provider lost what was not durable. It is appended again by whoever has it. */
  void(transition: TransitionItem): void;
  /**
   * Never emitted. Lexical has it for providers that put another document in the place of `doc` ("legacy support"), and binds its editor anew then. Here it
   * is one document for good: what a void took is merged into it again.
   */
  reload(doc: Y.Doc): void;
  /** Never emitted: editors listen to the document itself. */
  update(update: unknown): void;
}

/**
 * Keeps a Yjs document in IndexedDB and in a lane of a fast stream, and its awareness in another lane. It replaces
 * `y-websocket` and `y-indexeddb`, with one connection for all documents: `new RemudaProvider(connection, "page", doc)`.
 */
export class RemudaProvider extends Emitter<ProviderEvents> {
  readonly roomname: string;
  readonly doc: Y.Doc;
  readonly awareness: Awareness;
  shouldConnect = false;
  wsconnected = false;
  wsconnecting = false;
  #document!: Document;
  #safetyNet!: SafetyNet | null;
  #preview!: Preview;
  readonly #end = new AbortController();
  #startup!: Startup;
  #stall!: Stall;
  /** The documents that `switchRoom` has left, until the present one has their edits. */
  readonly #formerLinks: Link<Hub>[] = [];
  readonly #subdocuments: Subdocuments<RemudaProvider> | null;
  /** Aborted when the stored copy may enter `doc`. Lexical misses content that arrives before it observes. */
  readonly #held = new AbortController();
  #whenLoaded: Promise<void> | null = null;
  #whenSynced: Promise<void> | null = null;
  #members: Members | null = null;
  #link: Link<Hub> | undefined;
  #durable: DurablePlace | null = null;
  /** The values that the last events carried. */
  readonly #emitted: Record<string, unknown> = { synced: false, assurance: "lane-set", status: "disconnected" };
  #hasSynced = false;
  /** The provider that made this one for a subdocument. */
  #parent: RemudaProvider | null = null;

  constructor(remuda: Remuda | PromiseLike<Remuda>, room: Room, doc: Y.Doc, options: ProviderOptions = {}) {
    super();
    allowProxy(this);
    if (!remuda || typeof remuda !== "object" || !("then" in remuda || "unsent" in remuda))
      throw invalid("remuda", "the result of `connect()`", remuda);
    checkRoom(room);
    if (!doc?.store) throw invalid("doc", "a Y.Doc", doc);
    this.roomname = typeof room === "string" ? room : "document" in room ? room.document : room.name;
    this.doc = doc;
    this.awareness = options.awareness ?? new Awareness(doc);
    const { signal } = this.#end;
    this.#enter(remuda, room, options);
    const preview = (): void => this.#preview.run(this.#document, () => this.shouldConnect, this.#safetyNet !== null);
    this.#held.signal.addEventListener("abort", preview);
    const initial = this.#document.unaccepted.attach(doc, this.roomname);
    if (initial) this.#document.type(initial);
    guardListeners(doc);
    onLocalUpdate(doc, this, signal, (update) => this.#document.type(update));
    onStuck(doc, signal, () => this.#document.noteStuckView());
    // A client may be closed in this turn already. A connection that fails is reported by the startup.
    if ("then" in remuda) void Promise.allSettled([remuda.then((opened) => this.#countEditsIn(opened))]);
    else this.#countEditsIn(remuda);
    doc.on("destroy", this.#destroyed);
    claim(doc);
    const open = (subdocument: Y.Doc): RemudaProvider => this.#openSubdocument(remuda, subdocument);
    this.#subdocuments = options.subdocuments === false ? null : new Subdocuments(doc, signal, open);
    if (options.connect ?? true) this.connect();
    else onceObserved(doc, this.#held.signal, () => this.#begin());
  }

  /** Whether `destroy()` was called, or `doc` was destroyed. */
  get isDestroyed(): boolean {
    return this.#end.signal.aborted;
  }

  /** The client, once it is open. After a failed `connect()` it is the one that the provider opened by trying again. */
  get remuda(): Remuda | null {
    return this.#startup.remuda;
  }

  /** Resolves when this browser's stored copy is in `doc`, offline too. Rejects if retrying cannot help. */
  get whenLoaded(): Promise<void> {
    this.#whenLoaded ??= this.#when(() => isOpened(this.#state));
    return this.#whenLoaded;
  }

  /**
   * Resolves when `synced` first becomes true, or when only content above the limits is missing. `historyError` says so.
   * Rejects with a startup error that retrying cannot fix, on a standard stream, with the error that halted the client, or with `client/history-missing` for a deleted document.
   * After any other `closed` event, such as for a document outside the grant, it waits for `connect()`. `whenProven()` rejects then.
   * Once the document has loaded, `destroy()` and the client's `close()` leave it pending.
   */
  get whenSynced(): Promise<void> {
    this.#whenSynced ??= this.#when(
      () => this.#hasSynced || this.#isCaughtUp,
      () => this.#syncObstacle,
    );
    return this.#whenSynced;
  }

  /** Why the document does not load, sync or save now; null if nothing is in its way. It includes a lost connection. */
  get error(): RemudaError | null {
    const own = this.#state.startError ?? this.#state.failure ?? this.#link?.journal.error ?? this.#stall.error;
    return own ?? this.saveError ?? this.historyError ?? this.#subdocumentError;
  }

  /**
   * Whether the provider is connected and `doc` holds everything that the stream held when connecting began.
   * After a rollback it is false until the stream has the lost content again.
   */
  get synced(): boolean {
    return this.#isCaughtUp && !this.#document.leftOutError;
  }

  /** Whether every own edit survives closing the page. */
  get stored(): boolean {
    return this.#document.isStored && this.#children.every(({ stored }) => stored);
  }

  /** How many of this user's edits in `doc`, from any tab and merged as they are appended, are not durable at the provider. */
  get pendingDurable(): number {
    const own = this.#formerLinks.reduce((sum, { document }) => sum + document.pending, this.#document.pending);
    return this.#children.reduce((sum, { pendingDurable }) => sum + pendingDurable, own);
  }

  /** Whether every edit is in a published snapshot, and so safe beyond the stream's retention. */
  get archived(): boolean {
    const isCovered = this.#document.pending === 0 && Boolean(this.#link?.publisher.covers(this.#link.replica.last));
    return this.#isCaughtUp && isCovered && this.#children.every(({ archived }) => archived);
  }

  /** Why edits cannot be stored or sent now. Being offline is no error. The edits are retained and retried. */
  get saveError(): RemudaError | null {
    const { journal, sender, lane = "" } = this.#link ?? {};
    const { failure, startError } = this.#state;
    // A client that started offline fails first at its access endpoint.
    const stall = hasCode(this.#stall.error, ["transport/*", "client/access-unreachable"]) ? null : this.#stall.error;
    const own =
      journal?.error ?? (this.#document.pending > 0 ? (failure ?? startError ?? stall ?? sender?.error) : null);
    const disputed = this.remuda?.session.disputedLanes.has(lane) ? DISPUTED : null;
    return (
      this.#document.viewError ??
      own ??
      disputed ??
      this.#children.find(({ saveError }) => saveError)?.saveError ??
      null
    );
  }

  /** Why `doc` is incomplete, or may be. The provider keeps trying. */
  get historyError(): RemudaError | null {
    const { state, edits, leftOutError } = this.#document;
    const lost = edits.lost.length > 0 ? ROLLED_BACK : null;
    return this.#link?.history.erasure ?? state.setback?.error ?? lost ?? leftOutError ?? this.#unacceptedError;
  }

  /** The checkpoint through which `durableDoc` is complete; null before there is one. */
  get durable(): DurablePlace | null {
    const { replica, link } = this.#document;
    if (link && replica.end && replica.isExact && replica.end.checkpoint !== this.#durable?.checkpoint) {
      const { brokerEpoch, sequence, checkpoint } = replica.end;
      this.#durable = { brokerEpoch, sequence, checkpoint, item: documentItem(link.stream.remuda.port, replica.end) };
    }
    return this.#durable;
  }

  /** Holds only verified, durable content. Do not edit it. */
  get durableDoc(): Y.Doc {
    return this.#document.replica.expose();
  }

  /** `lane-set` when everything that others wrote in `doc` is verified and nothing is known to be missing. */
  get assurance(): "none" | "lane-set" {
    const { edits, state, replica, unaccepted } = this.#document;
    if (unaccepted.hasRefused || replica.lacksContent) return "none";
    const isUnproven = edits.all.some(({ source, row }) => source === "painted" || row.origin === "lost");
    return isUnproven || state.setback?.problem || state.setback?.error || !replica.isExact ? "none" : "lane-set";
  }

  /**
   * Whether the provider left out no batch between the document's snapshot and `durable`.
   *
   * - `proven`: signed checkpoints prove it.
   * - `indexed`: nothing is read yet, records are missing, or it is the word of the provider's index so far.
   *   The proof runs in the background.
   * - `expired`: it is proven for all retained history. Older batches have expired, so they rest on the index.
   */
  get completeness(): Completeness {
    const { replica, state, edits } = this.#document;
    const isInDoubt = state.setback?.problem || !replica.isExact || edits.lost.length > 0 || replica.lacksContent;
    return isInDoubt || replica.coverage.needsProof ? "indexed" : completenessOf([replica.coverage.mark]);
  }

  /**
   * Proves all retained history, however long it is, and resolves to `proven` or `expired`. It waits until the document is `synced`.
   * Rejects with `client/no-range-reads` or `client/document-too-large`, with the verdict on a false proof, or with the error that ended the client.
   * For a deleted document it rejects with `client/history-missing`, or with `provider/lane-closed` once an edit was refused.
   */
  async whenProven(options: Abortable = {}): Promise<Completeness> {
    if (!this.#link) await this.#until(options, () => this.#link, this.#ended);
    const { history, stream } = this.#link as Link<Hub>;
    const isProven = (): boolean => this.#document.isSynced && this.completeness !== "indexed";
    stream.prover?.wake(0);
    const isDeleted = (): boolean =>
      this.saveError?.code === "provider/lane-closed" && this.historyError?.code === "client/history-missing";
    const tooLarge = (): RemudaError | null =>
      this.historyError?.code === "client/document-too-large" && this.#document.pending === 0
        ? this.historyError
        : null;
    const error = (): unknown =>
      history.proofError ?? tooLarge() ?? (isDeleted() ? this.saveError : this.#deletion) ?? this.#ended();
    await history.proveFor(() => this.#until(options, isProven, error));
    return this.completeness;
  }

  /**
   * The verified author of the content with this Yjs id, on a stream with `authors`.
   * It is null until the content is durable, and for content that nobody has signed for. Deletions have no author.
   */
  authorOf({ client, clock }: { client: number; clock: number }): DocumentAuthor | null {
    return this.#document.replica.attribution.authorOf(client, clock);
  }

  get epoch(): bigint | null {
    const { epoch } = this.#document;
    return epoch === null ? null : BigInt(epoch);
  }

  /** The digest of the checkpoint that `durable` ends with. */
  get evidence(): string | null {
    return this.durable?.checkpoint ?? null;
  }

  /** Resolves when every own edit survives closing the page. Rejects with the storage error. */
  async whenStored(options: Abortable = {}): Promise<void> {
    const obstacle = (): unknown =>
      (this.#document.isErased ? this.saveError : null) ??
      this.#document.viewError ??
      this.#link?.journal.error ??
      this.#startFailure;
    const stored = this.#until(options, () => this.#document.isStored, obstacle);
    await Promise.all([stored, ...this.#children.map((child) => child.whenStored(options))]);
  }

  /** Resolves when every own edit up to now is durable, by the provider's signature. Rejects if it refuses them or the client ends. */
  async whenDurable(options: Abortable = {}): Promise<void> {
    // The transaction's update, or the news that it is stuck, comes first.
    if (isInTransaction(this.doc)) await Promise.resolve();
    if (this.#document.viewError) throw this.#document.viewError;
    this.#document.flush();
    let last: { edits: Edits; count: number } | undefined;
    const isDurable = (): boolean => {
      const { edits } = this.#document;
      if (!isOpened(this.#state) || this.#formerLinks.length > 0) return false;
      if (last?.edits !== edits) last = { edits, count: edits.count };
      const { count } = last;
      return edits.unsaved.every(({ number }) => number > count);
    };
    const durable = this.#until(options, isDurable, () => this.#link?.sender.refusal ?? this.#ended());
    await Promise.all([durable, ...this.#children.map((child) => child.whenDurable(options))]);
  }

  /**
   * Publishes a snapshot, and resolves when one has every edit up to now.
   * Rejects if the provider refuses the edits, if the client ends, or with the error that prevents a snapshot.
   */
  async whenArchived(options: Abortable = {}): Promise<void> {
    const { replica, edits } = this.#document;
    this.#link?.publisher.retry();
    await this.whenDurable(options);
    await Promise.all(this.#children.map((child) => child.isDestroyed || child.whenArchived(options)));
    const { publisher } = this.#link as Link;
    const obstacle = (): unknown =>
      [this.#state.setback?.error, publisher.error].find((error) => error && error.remedy !== "retry") ?? this.#ended();
    await this.#until(options, () => this.#document.isSynced, obstacle);
    const { last, rollbacks } = replica;
    const isOver = (): boolean => publisher.isFinished(last) || replica.rollbacks !== rollbacks;
    await publisher.hurryFor(this.#until(options, isOver, obstacle));
    if (replica.rollbacks !== rollbacks || edits.lost.length > 0) await this.whenArchived(options);
  }

  /**
   * Gives up the history that `historyError` reports as lost, and continues with the content that there is. A writer
   * publishes that content for all members. It does not skip records that only lack their key.
   * After a `closed` event it gives up the verified position instead, and appends what the stream lacks.
   */
  acceptGap(): void {
    const { state, edits } = this.#document;
    const hasGap = state.kind !== "failed" && Boolean(state.setback?.error);
    if (state.kind === "failed") this.#link?.history.rebase();
    else if (!this.historyError) return;
    else if (!hasGap) {
      edits.acceptLoss();
      this.#document.unaccepted.dismiss();
      this.#document.acceptLeftOut();
    }
    this.#link?.history.acceptGap();
    this.#document.showVerified([]);
    this.#document.apply("dismiss-error", hasGap);
    this.connect();
    this.#link?.stream.wake();
  }

  /**
   * Deletes this user's unsaved edits from `doc`, its loaded subdocuments, the other tabs and the device. Use it after a refusal.
   * `doc` is emptied and filled again, so get its nested types anew and clear any `Y.UndoManager`. An edit that is on its way may still arrive.
   * Rejects with the storage error, or with the error that ended the client.
   */
  async discardEdits(options: Abortable = {}): Promise<void> {
    await this.#until(options, () => isOpened(this.#state), this.#ended);
    await Promise.all(this.#children.map((child) => child.discardEdits(options)));
    await abortable(options, () => discardEdits(this.#link as Link));
  }

  /**
   * Continues with the same `doc` in the copy that `moveDocument` has made in this stream. `roomname` stays.
   * Resolves when the copy is in `doc` and this user's unsent edits are stored with it. Until then they stay with the original.
   * Rejects with `client/history-missing` if the copy is deleted, with the storage error, or with the error that ended the client.
   */
  async switchRoom(room: Room, options: Abortable = {}): Promise<void> {
    checkRoom(room);
    await this.#until(options, () => isOpened(this.#state), this.#ended);
    const { signal } = this.#end;
    if (signal.aborted) return;
    const former = this.#link as Link<Hub>;
    const { remuda } = former.stream;
    former.document.flush();
    former.stream.detach(former);
    former.document.dropProvider();
    this.#formerLinks.push(former);
    this.#members?.close();
    this.#members = this.#durable = this.#whenSynced = null;
    this.#link = undefined;
    this.#enter(remuda, room, former.document.options);
    this.#countEditsIn(remuda);
    this.connect();
    former.document.changed();
    // The copy's deletions reach `doc` first, so that deleted content is not sent again.
    await this.#until(
      options,
      () => this.#document.isSynced,
      () => this.#deletion ?? this.#ended(),
    );
    await this.#takeOver(options);
  }

  /** Calls `listener` at each event of this name. Returns the listener, to pass to `off`. */
  override on<Name extends keyof ProviderEvents>(name: Name, listener: ProviderEvents[Name]): ProviderEvents[Name] {
    // An idle document moves without events. This wakes it for the next batch.
    if (name === "durable" && this.#document.replica.coverage.sharesEnd) {
      this.#emitted.durable = this.durable;
      this.#document.changed();
    }
    return super.on(name, listener);
  }

  /** Connects, or tries again at once: a failed start, a lost connection or refused edits. */
  connect(): void {
    if (this.isDestroyed) return;
    this.shouldConnect = true;
    if (this.#startFailure) this.#whenLoaded = null;
    if (this.#startFailure || this.#link?.history.deletion) this.#whenSynced = null;
    this.#document.apply("retry");
    this.#link?.sender.retry();
    this.#held.abort();
    this.#startup.run();
    for (const child of this.#children) child.connect();
    if (this.#stall.error) this.remuda?.port.online(false);
    this.#attach();
    this.#update();
  }

  /** Stops sending and receiving until `connect`. Edits are still stored. Going offline needs no call. */
  disconnect(): void {
    if (this.isDestroyed) return;
    for (const child of this.#children) child.disconnect();
    this.#link?.stream.detach(this.#link);
    this.#leave();
  }

  /** Detaches from `doc`. The last edits are stored and sent in the background. The connection stays open. */
  override destroy(): void {
    if (this.isDestroyed) return;
    const document = this.#document;
    const sends = this.shouldConnect;
    document.flush();
    for (const child of this.#children) child.release();
    this.#held.abort();
    this.#end.abort();
    this.#leave();
    this.doc.off("destroy", this.#destroyed);
    document.dropProvider();
    super.destroy();
    void Promise.resolve(this.#startup.attempt).then(async () => {
      if (!isOpened(this.#state)) this.#safetyNet?.release();
      await (this.#link ? this.#link.stream.release(this.#link, sends) : document.close());
      for (const link of this.#formerLinks.splice(0)) await link.stream.release(link, false);
      if (this.#parent) this.#parent.#document.changed();
    });
  }

  /** @internal Destroys the provider and the awareness that it made, whose timer would hold `doc` in memory. */
  release(): void {
    this.destroy();
    if (!this.#document.options.awareness) this.awareness.destroy();
  }

  /** @internal For a provider without a view. */
  get document(): Document {
    return this.#document;
  }

  get #isCaughtUp(): boolean {
    return !this.isDestroyed && this.#document.isSynced && this.#document.edits.lost.length === 0;
  }

  /** Nobody can supply the content that a deleted document lacks. */
  get #deletion(): RemudaError | null {
    return this.historyError && (this.#link?.history.deletion ?? null);
  }

  /** Applications end a provider or client that is still loading, and expect no rejection from that. */
  get #syncObstacle(): RemudaError | null {
    const { failure } = this.#state;
    if (failure?.code === WRONG_CLASS) return failure;
    if (this.#link && this.remuda?.status.halted) return this.remuda.ended;
    if (this.isDestroyed || failure?.code === "client/closed") return null;
    return this.#deletion;
  }

  get #unacceptedError(): RemudaError | null {
    return this.#document.unaccepted.needsReport ? UNACCEPTED : null;
  }

  get #state(): State {
    return this.#document.state;
  }

  /** The error of a start that only `connect` repeats. */
  get #startFailure(): RemudaError | null {
    return this.#state.kind === "unopened" ? this.#state.failure : null;
  }

  get #children(): RemudaProvider[] {
    return this.#subdocuments?.all ?? [];
  }

  get #subdocumentError(): RemudaError | null {
    return this.#children.find(({ error }) => error)?.error ?? null;
  }

  /** Makes the parts that belong to one room. */
  #enter(remuda: Remuda | PromiseLike<Remuda>, room: Room, options: ProviderOptions): void {
    const document: Document = new Document(options, options.hasView === false ? null : this.doc, {
      origin: this,
      changed: () => this.#update(),
      wantsEveryBatch: () => this.hasListener("durable"),
      edited: (row) => {
        this.#begin();
        this.#members?.shareEdit(row.bytes);
        if (document.link) return;
        this.#safetyNet?.add(row);
        this.#preview.storeEdit?.(row);
      },
      refilled: () => followClientId(this.awareness),
      heard: (payload) => this.#members?.hear(payload),
      transition: (item) => {
        this.#emit("epoch", item);
        if (item.transition === "void") this.#emit("void", item);
      },
      published: (snapshot) => this.#emit("snapshot", snapshot),
      error: (error) => this.#emit("connection-error", error, this),
    });
    this.#document = document;
    this.#safetyNet = mayUseDisk(remuda) ? new SafetyNet(document, room, typistOf(remuda)) : null;
    this.#preview = new Preview(remuda, room);
    const load = (opened: Remuda): Promise<void> => this.#load(opened, room);
    this.#startup = new Startup(remuda, document, load, () => {
      if (this.#startFailure) this.#safetyNet?.release();
      this.#attach();
    });
    this.#stall = new Stall(document, () => this.remuda);
  }

  /** Gives the present room what only `doc` has, and then deletes the unsent edits of the former rooms. */
  async #takeOver(options: Abortable): Promise<void> {
    const document = this.#document;
    const formers = this.#formerLinks.map((link) => link.document);
    if (this.#link?.stream.canAppend || formers.some(({ pending }) => pending > 0)) {
      const lacking = encodeState(this.doc, Y.encodeStateVector(document.replica.doc));
      document.type([document, ...formers].reduce((update, { unaccepted }) => unaccepted.removeFrom(update), lacking));
    }
    await this.whenStored(options);
    for (const link of this.#formerLinks.splice(0)) {
      await discardEdits(link);
      await link.stream.release(link, false);
    }
    document.changed();
  }

  #openSubdocument(connection: Remuda | PromiseLike<Remuda>, subdocument: Y.Doc): RemudaProvider {
    const { base: _base, awareness: _awareness, ...shared } = this.#document.options;
    const options = { ...shared, presence: false, connect: this.shouldConnect };
    const room = `subdocument/${subdocument.guid}`;
    return new RemudaProvider(this.remuda ?? connection, room, subdocument, options).#reportTo(this);
  }

  #reportTo(parent: RemudaProvider): this {
    this.#begin();
    this.#parent = parent;
    this.on("connection-error", (error) => error === this.error || parent.#emit("connection-error", error, parent));
    return this;
  }

  #countEditsIn(remuda: Remuda): void {
    UnsentEdits.of(remuda).add(this.#document, () => this.shouldConnect || this.isDestroyed);
  }

  /** Starts to load, if that was held back. */
  #begin(): void {
    if (this.#held.signal.aborted) return;
    this.#held.abort();
    this.#startup.run();
  }

  async #load(remuda: Remuda, room: Room): Promise<void> {
    const document = this.#document;
    // It remembers the client's failures from now on.
    Diagnosis.of(remuda);
    document.changed();
    await this.#preview.turn;
    const nonces = [laneNonce(room, "document"), laneNonce(room, "awareness")] as const;
    const [lanes, documentNonce, nonce] = await Promise.all([lanesOf(remuda, room), ...nonces]);
    const hub = Hub.of(remuda);
    this.#preview.end(hub.store);
    const awareness = document.options.presence === false ? undefined : { lane: lanes.awareness, nonce };
    this.#link ??= new Link(document, hub, hub.store, lanes.document, awareness);
    document.edits.setNonce(documentNonce);
    const loading = hub.provide(this.#link);
    // Other tabs are heard from before the read, so that no edit falls between the two.
    this.#attach();
    await loading;
    await this.#safetyNet?.recover(this.#link);
    // Without it the next start only shows the document later. A full database is reported with the next edit.
    void Promise.allSettled([this.#preview.remember(hub.store, documentNonce, lanes.document)]);
  }

  #attach(): void {
    if (!this.#link || !this.shouldConnect) return;
    this.#members ??= new Members(this.#link.stream, this.#link, this.doc, this.awareness);
    this.#link.stream.attach(this.#link);
  }

  #leave(): void {
    this.shouldConnect = false;
    this.#document.setEarly(null);
    this.#members?.close();
    this.#members = null;
    this.#update();
  }

  readonly #ended = (): unknown =>
    this.#state.failure ?? this.#link?.stream.remuda.ended ?? this.#document.signal.reason;

  #until(options: Abortable, isDone: () => unknown, error: () => unknown): Promise<void> {
    this.#begin();
    const obstacle = (): unknown => options.signal?.reason ?? error();
    return abortable(options, async () => {
      // A wait continues in the room that `switchRoom` enters.
      for (let document: Document | undefined; document !== this.#document; ) {
        document = this.#document;
        await document.until(() => document !== this.#document || isDone(), obstacle);
      }
    });
  }

  /** Nobody has to await the result: the `closed` event reports the same error. */
  #when(isDone: () => unknown, error?: () => unknown): Promise<void> {
    const done = this.#until({}, isDone, () => this.#startFailure ?? error?.());
    void Promise.allSettled([done]);
    return done;
  }

  /** Null if the document waits for nothing, or if another error explains the wait. */
  #waitsFor(): Wait | null {
    const { state, replica, edits } = this.#document;
    if (this.isDestroyed || !this.#held.signal.aborted || state.startError) return null;
    if (!this.#link || !isOpened(state)) return [this.remuda ? "load" : "connect"];
    const { stream, sender } = this.#link;
    if (!this.shouldConnect || (stream.isOpen && (state.setback?.error ?? sender.error))) return null;
    if (state.kind !== "synced" || !stream.isOpen) return ["sync", replica.place];
    const [oldest] = edits.unsaved;
    return oldest ? ["save", [oldest.number, sender.partsSent]] : null;
  }

  #update(): void {
    const { failure } = this.#state;
    if (this.#parent) this.#parent.#document.changed();
    if (this.remuda?.hasLostUser || this.#startFailure?.code === "client/signed-out") this.#erase();
    if (failure && this.shouldConnect) {
      this.#emitted.closed = failure;
      this.#leave();
      if (failure.code === "client/closed") return;
      this.#emit("connection-error", failure, this);
      this.#emit("closed", { code: CLOSED, reason: failure.message, error: failure }, this);
      return;
    }
    this.#stall.watch(this.#waitsFor());
    this.#hasSynced ||= this.#isCaughtUp;
    // A document can be synced over HTTP while the first session opens. As in y-websocket, it is connected by then.
    this.wsconnected = this.shouldConnect && (this.#link?.stream.isOpen || this.#document.isSynced);
    this.wsconnecting = this.shouldConnect && !this.wsconnected && !this.#link?.stream.isOffline;
    this.#members?.update();
    this.#announce();
  }

  /** Emits an event for each value that has changed. */
  #announce(): void {
    const errors = {
      startup: this.#state.startError === this.#emitted.closed ? null : this.#state.startError,
      stall: this.#stall.error,
      view: this.#document.viewError,
      journal: this.#link?.journal.error,
      sender: this.#link?.sender.error,
      history: this.#state.setback?.error,
      unaccepted: this.#unacceptedError,
      // A cause that the document shares with its subdocuments is reported once.
      subdocument: this.error === this.#subdocumentError ? this.error : null,
    };
    const status = this.wsconnected ? "connected" : this.wsconnecting ? "connecting" : "disconnected";
    const wasConnected = this.#emitted.status === "connected";
    if (this.#hasChanged("status", status)) {
      if (wasConnected) this.#emit("connection-close", null, this);
      this.#emit("status", { status });
    }
    const { durable, assurance, synced, pendingDurable: pending } = this;
    if (durable && this.#hasChanged("durable", durable)) this.#emit("durable", durable);
    if (this.#hasChanged("assurance", assurance)) this.#emit("assurance", assurance);
    if (this.#hasChanged("synced", synced)) for (const name of ["synced", "sync"] as const) this.#emit(name, synced);
    for (const [name, error] of Object.entries(errors))
      if (this.#hasChanged(name, error?.code) && error) this.#emit("connection-error", error, this);
    const { stored, archived, saveError, historyError, error } = this;
    const saving = [pending, stored, archived, synced, saveError?.code, historyError?.code, error?.message];
    if (this.#hasChanged("saving", `${saving}`)) this.#emit("sync-status", { pending });
  }

  #hasChanged(name: string, value: unknown): boolean {
    const before = this.#emitted[name];
    this.#emitted[name] = value;
    return before !== value;
  }

  /** A listener's exception becomes an uncaught error. It must not interrupt storing, or other documents. */
  #emit<Name extends keyof ProviderEvents>(name: Name, ...args: Parameters<ProviderEvents[Name]>): void {
    try {
      this.emit(name, args);
    } catch (thrown) {
      queueMicrotask(() => {
        throw thrown;
      });
    }
  }

  #erase(): void {
    if (!this.#document.view || this.isDestroyed) return;
    for (const child of this.#children) child.#erase();
    this.#safetyNet?.discard();
    this.#document.erase();
  }

  readonly #destroyed = (): void => this.destroy();
}
