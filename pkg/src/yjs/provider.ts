import * as Y from "yjs";
import { Awareness } from "y-protocols/awareness";
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Place } from "../cbqs/snapshots.js";
import type { Item } from "../cbqs/types.js";
import { Edits } from "./edits.js";
import { Emitter } from "./emitter.js";
import type { Lanes } from "./lanes.js";
import { createLane, lanesOf } from "./lanes.js";
import { AWARENESS, REQUEST, UPDATE, decode, encode } from "./message.js";
import { Painted, isAtLeast } from "./painted.js";
import { Peers } from "./peers.js";
import { Presence, expiry } from "./presence.js";
import type { ReplicaListener } from "./replica.js";
import { Replica, applies } from "./replica.js";
import type { DurablePlace, ProviderEvents, ProviderOptions, Room } from "./types.js";

/** How often the own presence is looked at, by the clock of the worker. */
const RENEW_MS = 5_000;
/** How long clients wait for each other before they append what a void took, and how long until what ended begins again. */
const TURN_MS = 1_000;
/** The code of a `closed` event: that of a server which took a decision. */
const CLOSED = 4_400;

/** One time between `connect` and `disconnect`. */
interface Session {
  remuda: Remuda;
  lanes: Lanes;
  /** Other tabs of this origin, which need no network. */
  tabs: BroadcastChannel;
  peers: Peers;
  signal: AbortSignal;
}

/**
 * Keeps a Yjs document in a lane of a fast stream, and its awareness in another. It is used as `WebsocketProvider` of `y-websocket` is, over one
 * connection for many documents: `new RemudaProvider(connect(options), "page", doc)`.
 */
export class RemudaProvider extends Emitter<ProviderEvents> {
  readonly roomname: string;
  readonly doc: Y.Doc;
  readonly awareness: Awareness;
  /** Resolves when what this browser has stored is in `doc`: offline too. */
  readonly whenLoaded: Promise<void>;
  /** Resolves when `doc` holds everything that the stream held on connecting. Rejects with what halted the client. */
  readonly whenSynced: Promise<void>;
  shouldConnect = false;
  wsconnected = false;
  wsconnecting = false;
  readonly #remuda: PromiseLike<Remuda> | Remuda;
  readonly #room: Room;
  readonly #options: ProviderOptions;
  readonly #replica: Replica;
  readonly #edits: Edits;
  readonly #presence: Presence;
  /** Rejects when the client has halted or never opened. */
  readonly #halted: Promise<never>;
  #halt!: (error: RemudaError) => void;
  #loaded!: () => void;
  #synced!: () => void;
  #isLoaded = false;
  #isSynced = false;
  #end: AbortController | null = null;
  #session: Session | null = null;
  #durable: DurablePlace | null = null;
  readonly #painted = new Painted();
  #assurance: "none" | "lane-set" = "lane-set";
  #hasGap = false;
  #isRecovering = false;
  /** How often the connection was another one. */
  #connections = 0;
  /** What waits for the durable place to move. */
  #waiting: (() => void)[] = [];

  constructor(remuda: Remuda | PromiseLike<Remuda>, room: Room, doc: Y.Doc, options: ProviderOptions = {}) {
    super();
    this.#remuda = remuda;
    this.#room = room;
    this.#options = options;
    this.roomname = typeof room === "string" ? room : room.document;
    this.doc = doc;
    this.awareness = options.awareness ?? new Awareness(doc);
    this.#halted = new Promise((_, reject) => (this.#halt = reject));
    this.whenLoaded = Promise.race([new Promise<void>((resolve) => (this.#loaded = resolve)), this.#halted]);
    this.whenSynced = Promise.race([new Promise<void>((resolve) => (this.#synced = resolve)), this.#halted]);
    // Nobody has to await them: the `closed` event reports the same error.
    void Promise.allSettled([this.whenLoaded, this.whenSynced]);
    this.#replica = new Replica(doc.gc);
    this.#edits = new Edits({
      createLane: async () => createLane(await remuda, room, "document"),
      changed: () => this.emit("sync-status", [{ pending: this.pendingDurable }]),
      refused: (error) => this.emit("connection-error", [error, this]),
    });
    this.#presence = new Presence(this.awareness, async (message) => void (await this.#say(message)));
    doc.on("update", this.#edited);
    doc.on("destroy", this.#destroyed);
    if (options.connect ?? true) this.connect();
  }

  /** Whether `doc` holds everything that the stream held when it was connected. */
  get synced(): boolean {
    return this.#isSynced;
  }

  /** How many own edits, merged as they are appended, are not durable at the provider. */
  get pendingDurable(): number {
    return this.#edits.pending;
  }

  /** Up to where the document is verified, and stored in this browser; null before it is. */
  get durable(): DurablePlace | null {
    return this.#durable;
  }

  /** Holds what is verified and durable, and nothing else: what a snapshot at `durable.item` may hold. Not to be edited. */
  get durableDoc(): Y.Doc {
    return this.#replica.doc;
  }

  /** `lane-set` when everything that others wrote in `doc` is in a verified checkpoint, `none` while some of it was only painted. */
  get assurance(): "none" | "lane-set" {
    return this.#assurance;
  }

  get epoch(): bigint | null {
    return this.#durable?.brokerEpoch ?? null;
  }

  /** The digest of the checkpoint, or of the transition, that `durable` ends with. */
  get evidence(): string | null {
    return this.#durable?.checkpoint ?? null;
  }

  /** Resolves when every own edit up to now is durable at the provider, by its signature. Throws what halted the client, or the reason of `signal`. */
  whenDurable(options: Abortable = {}): Promise<void> {
    return abortable(options, () => Promise.race([this.#edits.whenDurable(), this.#halted]));
  }

  /** Connects, or while it is connected appends once more what was refused. */
  connect(): void {
    this.shouldConnect = true;
    if (this.#session && this.#isLoaded && !this.#edits.isOn) void this.#edits.begin(this.#session.remuda, this.#session.lanes.document);
    if (this.#end) return;
    const end = (this.#end = new AbortController());
    this.#setConnection("connecting");
    this.#run(end.signal).catch((thrown) => {
      if (!end.signal.aborted) this.#closed(RemudaError.from(thrown));
    });
  }

  /** Neither sends nor receives, until `connect`. What is edited meanwhile is in memory alone: to be offline nobody needs to call this. */
  disconnect(): void {
    this.shouldConnect = false;
    if (!this.#end) return;
    this.#presence.leave();
    this.#edits.pause();
    this.#end.abort();
    this.#end = null;
    this.#session?.tabs.close();
    this.#session = null;
    this.#setConnection("disconnected");
  }

  /** Puts the last edits into the outbox, unless it was disconnected, and disconnects for good. The connection that was given stays: `Remuda.close` closes it. */
  override destroy(): void {
    // No listener remains that could be told.
    if (this.shouldConnect) this.#storeLastEdits().catch((error) => console.error("remuda/yjs: the last edits were not stored.", error));
    this.disconnect();
    this.#presence.end();
    this.doc.off("update", this.#edited);
    this.doc.off("destroy", this.#destroyed);
    super.destroy();
  }

  async #storeLastEdits(): Promise<void> {
    const payloads = this.#edits.takeUnstored();
    if (payloads.length === 0) return;
    const remuda = this.#session?.remuda ?? (await this.#remuda);
    const { document: lane } = this.#session?.lanes ?? (await lanesOf(remuda, this.#room));
    await Promise.all(payloads.map((payload) => remuda.append({ lane, payload })));
  }

  async #run(signal: AbortSignal): Promise<void> {
    const [remuda, base] = await Promise.all([this.#remuda, this.#isLoaded ? null : this.#options.base]);
    const lanes = await lanesOf(remuda, this.#room);
    if (signal.aborted) return;
    if (base) applies(this.#replica.doc, base, this);
    const session = this.#open(remuda, lanes, signal);
    this.#session = session;
    remuda.addEventListener("status", () => this.#look(), { signal });
    globalThis.addEventListener?.("pagehide", () => this.#presence.leave(), { signal });
    this.#look();
    let hasBegun = false;
    const listener: ReplicaListener = {
      loaded: () => {
        if (!hasBegun) void this.#load(session).catch((thrown) => signal.aborted || this.#closed(RemudaError.from(thrown)));
        hasBegun = true;
      },
      took: (item, update) => this.#took(session, item, update),
      refused: (error) => this.emit("connection-error", [error, this]),
    };
    const passes = ({ remedy }: RemudaError) => remedy === "retry" || remedy === "re-enter-at-boundary";
    await Promise.race([
      this.#again(session, passes, () => this.#replica.follow(remuda, lanes.document, signal, listener)),
      // Nothing rests on what is painted: whatever ended it, it begins again.
      this.#again(session, () => true, () => this.#paint(session)),
      this.#renew(session),
    ]);
    // Its iterators end without an error when the connection is closed.
    if (!signal.aborted) this.disconnect();
  }

  /** Begins again what ended by an error that `passes`, and tells of it. */
  async #again({ remuda, signal }: Session, passes: (error: RemudaError) => boolean, run: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await run();
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        if (signal.aborted || error.code === "client/closed" || remuda.status.halted || !passes(error)) throw error;
        this.emit("connection-error", [error, this]);
        await remuda.wait(TURN_MS);
      }
    }
  }

  #open(remuda: Remuda, lanes: Lanes, signal: AbortSignal): Session {
    const tabs = new BroadcastChannel(`remuda/yjs/${remuda.identity}/${lanes.document}`);
    const peers = new Peers({
      doc: this.doc,
      awareness: this.awareness,
      room: parseInt(lanes.document.slice(0, 8), 16),
      say: (message) => this.#say(message),
      append: (update) => {
        this.#edits.add(update);
        return this.#edits.whenDurable();
      },
      wait: (ms) => remuda.wait(ms, { signal }),
    });
    const session = { remuda, lanes, tabs, peers, signal };
    tabs.onmessage = ({ data }: MessageEvent<Uint8Array>) => this.#hear(session, data, true);
    return session;
  }

  /** Shows what this browser has stored, and takes up what was edited. */
  async #load({ remuda, lanes, tabs, peers }: Session): Promise<void> {
    const hadContent = !this.#isLoaded && !isEmpty(this.doc);
    applies(this.doc, Y.encodeStateAsUpdate(this.#replica.doc), this);
    this.#isLoaded = true;
    for (const update of await this.#edits.begin(remuda, lanes.document)) applies(this.doc, update, this);
    if (hadContent) this.#appendMissing();
    tabs.postMessage(peers.request(0));
    this.#loaded();
  }

  /** Appends what `doc` holds, and the verified part of the stream does not. */
  #appendMissing(): void {
    const { doc } = this.#replica;
    const missing = Y.encodeStateAsUpdate(this.doc, Y.encodeStateVector(doc));
    if (!Y.snapshotContainsUpdate(Y.snapshot(doc), missing)) this.#edits.add(missing);
  }

  // --- the stream

  #took(session: Session, item: Item, update: Uint8Array | null): void {
    if (update && this.#isLoaded) applies(this.doc, update, this);
    if (item.kind === "transition" && this.#isLoaded) {
      this.emit("epoch", [item]);
      if (item.transition === "void") {
        this.emit("void", [item]);
        void this.#recover(session);
      }
    }
    // What lay in a gap others may have.
    if (item.kind === "gap") {
      this.#hasGap = true;
      void session.peers.ask().catch(() => undefined);
    }
    this.#look();
  }

  /**
   * After a void (CIP-39 §12.1) the outbox sends own edits again. What others wrote and was only painted is appended by one of those who have it, should
   * its author not come back; so is what was painted and is not in the verified history.
   */
  async #recover({ remuda, signal }: Session): Promise<void> {
    if (this.#isRecovering) return;
    this.#isRecovering = true;
    try {
      await this.whenDurable({ signal });
      const present = [...this.awareness.getStates().keys()].sort((a, b) => a - b);
      await remuda.wait(TURN_MS * (1 + present.indexOf(this.doc.clientID)), { signal });
      this.#appendMissing();
    } catch {
      // Whoever disconnects looks again when it connects.
    } finally {
      this.#isRecovering = false;
    }
  }

  async #paint(session: Session): Promise<void> {
    const { remuda, lanes, signal } = session;
    const painted = (this.#options.paint ?? true) ? [lanes.document, lanes.awareness] : [lanes.awareness];
    for await (const { lane, payload, brokerEpoch, sequence } of remuda.tail({ lanes: painted, signal })) {
      if (!payload) continue;
      if (lane === lanes.awareness) this.#hear(session, payload, false);
      // Behind a verified place everything is proven, or known to be untrue.
      else if (this.#isLoaded && this.#durable) this.#show({ brokerEpoch, sequence }, payload);
    }
  }

  /** Shows an update that nothing proves. Parts of large ones wait for their proof. */
  #show(place: Place, payload: Uint8Array): void {
    const message = decode(payload);
    if (message?.kind !== UPDATE) return;
    let isNews = false;
    const noted = () => (isNews = true);
    this.doc.on("update", noted);
    applies(this.doc, message.bytes, this);
    this.doc.off("update", noted);
    if (isNews) this.#painted.add(place, message.bytes);
    this.#assure();
  }

  /** Looks where the connection is, and the subscription. */
  #look(): void {
    const session = this.#session;
    if (!session) return;
    const { connection, subscriptions } = session.remuda.status;
    this.#setConnection(connection === "open" ? "connected" : connection === "connecting" ? "connecting" : "disconnected");
    const boundary = subscriptions.find(
      ({ lanes, verification }) => verification === "scoped-proofs" && lanes.length === 1 && lanes[0] === session.lanes.document,
    )?.boundary;
    if (!boundary?.checkpoint || boundary.brokerEpoch === null || boundary.lastItem > this.#replica.item) return;
    if (boundary.checkpoint === this.#durable?.checkpoint) return;
    const { brokerEpoch, sequence, checkpoint } = boundary;
    this.#durable = { brokerEpoch, sequence, checkpoint, item: this.#replica.item };
    this.emit("durable", [this.#durable]);
    if (!this.#painted.prove(this.#replica.doc, this.#durable)) void this.#recover(session);
    this.#assure();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** After connecting: what is in the stream by now is waited for, and then it is asked for what is not. */
  async #catchUp({ remuda, peers }: Session): Promise<void> {
    const isStill = this.#sameConnection();
    const place = await this.#say(this.#presence.state());
    // Who may not append learns no place in the stream: then time has to do.
    if (!place) await remuda.wait(TURN_MS);
    while (isStill() && !(this.#isLoaded && this.#durable && (!place || isAtLeast(this.#durable, place)))) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    if (!isStill()) return;
    // Whoever is closed meanwhile needs no answer.
    const asked = peers.ask().catch(() => undefined);
    // An empty document is what was verified, unless the provider no longer has what came first.
    if (this.#hasGap && isEmpty(this.doc)) await asked;
    if (isStill()) this.#setSynced(true);
  }

  /** Whether the connection is the same one as now. */
  #sameConnection(): () => boolean {
    const connections = this.#connections;
    return () => this.wsconnected && connections === this.#connections;
  }

  async #renew({ remuda, signal }: Session): Promise<void> {
    while (!signal.aborted) {
      await remuda.wait(RENEW_MS);
      this.#presence.renew();
    }
  }

  // --- others

  /** Tells others on the awareness lane. Gives its place; null when it was not taken: it is not kept. */
  async #say(message: Uint8Array): Promise<Place | null> {
    const session = this.#session;
    if (!session) return null;
    const { remuda, lanes, tabs, signal } = session;
    tabs.postMessage(message);
    const send = () => remuda.send({ lane: lanes.awareness, payload: message, expiresAtMs: expiry() }, { signal });
    try {
      return await send().catch(async (thrown) => {
        const isMissing = RemudaError.from(thrown).code === "provider/lane-not-found";
        if (isMissing && (await createLane(remuda, this.#room, "awareness"))) return send();
        throw thrown;
      });
    } catch {
      return null;
    }
  }

  #hear({ tabs, peers }: Session, payload: Uint8Array, isTab: boolean): void {
    const message = decode(payload);
    if (!message) return;
    const missing = message.kind === REQUEST && isTab ? peers.missing(message) : null;
    if (missing) tabs.postMessage(encode(UPDATE, [], missing));
    if (message.kind === AWARENESS) this.#presence.hear(message.bytes);
    else if (message.kind === UPDATE && isTab) applies(this.doc, message.bytes, this);
    // Whoever is closed meanwhile answers nobody.
    else if (!isTab) void peers.hear(message).catch(() => undefined);
    // A newcomer is to see who is there.
    if (message.kind === REQUEST) void this.#presence.announce();
  }

  readonly #edited = (update: Uint8Array, origin: unknown): void => {
    if (origin === this) return;
    this.#session?.tabs.postMessage(encode(UPDATE, [], update));
    this.#edits.add(update);
  };

  readonly #destroyed = (): void => this.destroy();

  // --- what is told

  #closed(error: RemudaError): void {
    const isHalted = !this.#session || this.#session.remuda.status.halted;
    this.disconnect();
    if (error.code === "client/closed") return;
    if (isHalted) this.#halt(error);
    this.emit("connection-error", [error, this]);
    this.emit("closed", [{ code: CLOSED, reason: error.message, error }, this]);
  }

  #setConnection(status: "connecting" | "connected" | "disconnected"): void {
    const was = this.wsconnected ? "connected" : this.wsconnecting ? "connecting" : "disconnected";
    if (status === was) return;
    this.wsconnected = status === "connected";
    this.wsconnecting = status === "connecting";
    this.#connections += 1;
    if (was === "connected") {
      this.#presence.forget();
      this.emit("connection-close", [null, this]);
      this.#setSynced(false);
      for (const resolve of this.#waiting.splice(0)) resolve();
    }
    this.emit("status", [{ status }]);
    if (status === "connected" && this.#session) void this.#catchUp(this.#session).catch(() => undefined);
  }

  #setSynced(isSynced: boolean): void {
    if (this.#isSynced === isSynced) return;
    this.#isSynced = isSynced;
    if (isSynced) this.#synced();
    this.emit("synced", [isSynced]);
    this.emit("sync", [isSynced]);
  }

  #assure(): void {
    const assurance = this.#painted.isEmpty ? "lane-set" : "none";
    if (assurance === this.#assurance) return;
    this.#assurance = assurance;
    this.emit("assurance", [assurance]);
  }
}

/** Whether a document never had anything in it. */
function isEmpty(doc: Y.Doc): boolean {
  return doc.store.clients.size === 0;
}
