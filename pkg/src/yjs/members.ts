import type { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { concatenate } from "../common/concatenate.js";
import { RemudaError } from "../common/error.js";
import { ANSWERED, AWARENESS, decode, encode, type Message, REQUEST, UPDATE } from "../documents/message.js";
import { noteDeparture, takeFarewells } from "./departures.js";
import type { Document } from "./document.js";
import type { Hub } from "./hub.js";
import { sendTo } from "./lanes.js";
import { expiry, Presence } from "./presence.js";

/** How often the own presence is checked, by the worker's clock. */
const RENEW_MS = 5_000;
/** After an awareness update, this byte asks the others for theirs. An update ends in JSON, so never with this byte. */
const GREETING = 1;
/** With more documents open, an empty presence creates no lane: the rate limit is needed for the documents' own lanes. */
const FEW_DOCUMENTS = 8;
/** Presence is repeated every 15 seconds, and some grants or rooms have none. These failures lose nothing. */
const EXPECTED = /^(provider|transport|command|encryption|session)\/|no-session|closed|owner-|suspended/;

/** The open exchanges of each `Y.Doc`. An editor may make its next provider before it destroys the last. */
const exchanges = new WeakMap<Y.Doc, Set<Members>>();

/** A connected document's exchange with other tabs, and with the members on its awareness lane. */
export class Members {
  readonly #end = new AbortController();
  readonly #tabs: BroadcastChannel | null;
  readonly #presence: Presence;
  /** Names the document on an awareness lane that others may share. */
  readonly #room: number;
  #hasGreeted = false;
  #hasAsked = false;

  constructor(
    private readonly hub: Hub,
    private readonly document: Document,
    private readonly doc: Y.Doc,
    private readonly awareness: Awareness,
    private readonly laneNonce: string | undefined,
  ) {
    const [{ remuda }, { signal }] = [hub, this.#end];
    const { storage, streamId } = remuda.setup.options;
    const name = `remuda/yjs/${remuda.identity}/${streamId}/${document.lane}`;
    this.#tabs = storage === "memory" ? null : new BroadcastChannel(name);
    this.#tabs?.addEventListener("message", ({ data }) => this.hear(data, true));
    exchanges.set(doc, (exchanges.get(doc) ?? new Set<Members>()).add(this));
    this.#room = Number.parseInt(document.lane.slice(0, 8), 16);
    this.#presence = new Presence(awareness, (message) => this.#say(message));
    const leave = (): void => {
      const lane = document.awarenessLane;
      if (lane && this.#hasGreeted && storage !== "memory") noteDeparture(lane, this.#presence.identity());
      this.#presence.leave();
    };
    globalThis.addEventListener?.("pagehide", leave, { signal });
    if (document.awarenessLane) this.#renew().catch(this.#report);
  }

  /** Called after each change of the document. */
  update(): void {
    const { target, error } = this.document.history;
    if (this.#hasGreeted && !this.hub.isOpen) {
      this.#hasGreeted = this.#hasAsked = false;
      this.#presence.forget();
    }
    if (target === null || !this.document.awarenessLane) return;
    if (!this.#hasGreeted) {
      this.#hasGreeted = true;
      for (const message of takeFarewells(this.document.awarenessLane, this.awareness.clientID))
        void this.#say(message);
      void this.#say(concatenate([this.#presence.renewed(), Uint8Array.of(GREETING)]));
    }
    if (error && !this.#hasAsked)
      void this.#say(encode(REQUEST, [this.#room, this.doc.clientID, 0], Y.encodeSnapshot(Y.snapshot(this.doc))));
    this.#hasAsked = error !== null;
  }

  shareWithTabs(update: Uint8Array): void {
    this.#tabs?.postMessage(encode(UPDATE, [], update));
  }

  hear(payload: Uint8Array, isTab = false): void {
    const message = decode(payload);
    if (!message) return;
    try {
      if (message.kind === UPDATE && isTab) this.document.adopt(message.bytes, "tab");
      if (!this.document.awarenessLane) return;
      if (message.kind === AWARENESS) this.#presence.hear(message.bytes);
      if (message.kind === REQUEST && !isTab) this.#answer(message);
      if (message.kind === AWARENESS && payload.at(-1) === GREETING) {
        // The newcomer may have missing history.
        this.#hasAsked = false;
        void this.#presence.announce();
      }
    } catch (thrown) {
      this.#report(thrown);
    }
  }

  close(): void {
    this.#presence.leave();
    this.#presence.end();
    this.#end.abort();
    this.#tabs?.close();
    if (this.document.awarenessLane) this.#presence.forget();
    exchanges.get(this.doc)?.delete(this);
    // The farewell has removed their cursor too.
    for (const other of exchanges.get(this.doc) ?? []) {
      other.#hasGreeted = false;
      other.update();
    }
  }

  /** Appends what a member lacks who cannot get it from the store, or who runs version 0.1. */
  #answer({ numbers: [room, client = 0], bytes }: Message): void {
    if (room !== this.#room || client === this.doc.clientID) return;
    this.document.repair(Y.decodeSnapshot(bytes));
    void this.#say(encode(ANSWERED, [room, client]));
  }

  async #say(payload: Uint8Array): Promise<void> {
    const { hub } = this;
    const lane = this.document.awarenessLane;
    if (!lane || this.#end.signal.aborted) return;
    this.#tabs?.postMessage(payload);
    if (!hub.isOpen || !hub.canAppend) return;
    const expiresAtMs = expiry() + BigInt(hub.remuda.status.clockOffsetMs);
    const laneNonce = this.#isWorthLane && this.laneNonce;
    const create = laneNonce ? () => hub.announcing(() => hub.remuda.createLane({ laneNonce })) : null;
    await sendTo(hub.remuda, { lane, payload, expiresAtMs }, create, hub.announcing).catch(this.#report);
  }

  get #isWorthLane(): boolean {
    const { provided, lanes } = this.hub;
    if (provided.size <= FEW_DOCUMENTS) return true;
    return Object.keys(this.awareness.getLocalState() ?? {}).length > 0 && lanes.waiting.size === 0;
  }

  async #renew(): Promise<void> {
    for (;;) {
      await this.hub.remuda.wait(RENEW_MS, { signal: this.#end.signal });
      this.#presence.renew();
    }
  }

  readonly #report = (thrown: unknown): void => {
    const error = RemudaError.from(thrown);
    if (!this.#end.signal.aborted && error.remedy !== "retry" && !EXPECTED.test(error.code))
      this.document.report(error);
  };
}
