import type { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { concatenate } from "../common/concatenate.js";
import { RemudaError } from "../common/error.js";
import { hasCode, isInterruption } from "../common/failure.js";
import { serialized } from "../common/scheduling.js";
import { ANSWERED, AWARENESS, decode, encode, type Message, REQUEST, UPDATE } from "../documents/message.js";
import { documentChannel } from "../documents/row-store.js";
import { type Entry, entriesOf, OUTDATED_MS, SharedAwareness, toMessage } from "../presence/awareness.js";
import { Relay } from "../presence/awareness-relay.js";
import { noteDeparture, takeFarewells } from "../presence/departures.js";
import { isRelayed } from "./edits.js";
import type { Hub } from "./hub.js";
import type { Link } from "./link.js";
import { loadLate } from "./load-late.js";
import { isOpened } from "./state.js";

/** How often the own presence is checked, by the worker's clock. */
const RENEW_MS = 5_000;
/** After an awareness update, this byte asks the others for theirs. An update ends in JSON, so never with this byte. */
const GREETING = 1;
/** With more documents open, an empty presence creates no lane: the rate limit is needed for the documents' own lanes. */
const FEW_DOCUMENTS = 8;
/** Presence is repeated every 15 seconds, and some grants or rooms have none. These failures lose nothing. */
const EXPECTED = ["provider/*", "transport/*", "command/*", "encryption/*", "session/*", "client/closed"];
const RECORD_TOO_LARGE = ["provider/message-too-large", "encryption/payload-too-large", "misuse/argument"];

/** A confirmed tab ignores the edits of an unconfirmed one. It would send them as its own user's. */
type TabMessage = Uint8Array | { unconfirmed: Uint8Array; page: string };

/** The open exchanges of each `Y.Doc`. An editor may make its next provider before it destroys the last. */
const exchanges = new WeakMap<Y.Doc, Set<Members>>();

/**
 * A connected document's exchange with other tabs and members. Awareness travels through the presence relay.
 * It also travels as records of the awareness lane while this client, or another, cannot use the relay.
 */
export class Members {
  readonly #end = new AbortController();
  readonly #tabs: BroadcastChannel | null;
  readonly #shared: SharedAwareness;
  readonly #relay: Relay;
  /** Names the document on an awareness lane that others may share. */
  readonly #room: number;
  /** Where this connection has announced the own state. */
  #greeted: "relay" | "lane" | null = null;
  #hasAsked = false;
  /** A state is repeated every 15 seconds, so its size is reported only once until a state fits again. */
  #hasReportedSize = false;
  /** Until this time, a member without the relay may be present. */
  #laneUntilMs = 0;
  /** The next record of the own state. Records are sent one at a time, and only the newest matters. */
  #unsent: Uint8Array = new Uint8Array();
  readonly #sendState = serialized(() => this.#say(this.#unsent));

  constructor(
    private readonly hub: Hub,
    private readonly link: Link,
    private readonly doc: Y.Doc,
    private readonly awareness: Awareness,
  ) {
    const [{ remuda }, { document }, { signal }] = [hub, link, this.#end];
    const { store } = remuda.session;
    this.#tabs = documentChannel(remuda, link.lane);
    this.#tabs?.addEventListener("message", ({ data }: MessageEvent<TabMessage>) => {
      const { hold } = remuda.session;
      if (!("unconfirmed" in data)) this.hear(data, true);
      else if (hold?.isActive) {
        hold.shown.add(data.page);
        this.hear(data.unconfirmed, true);
      }
    });
    exchanges.set(doc, (exchanges.get(doc) ?? new Set<Members>()).add(this));
    this.#room = Number.parseInt(link.lane.slice(0, 8), 16);
    this.#shared = new SharedAwareness(awareness, () => this.#announce());
    this.#relay = new Relay(remuda, this.#shared, loadLate, (hasNewcomer) => {
      // The newcomer may have missing history.
      if (hasNewcomer) this.#hasAsked = false;
      this.#greetLane();
    });
    const leave = (): void => {
      if (link.awareness && this.#usesLane) noteDeparture(store, link.awareness.lane, this.#shared.own());
      this.#announce({ ...this.#shared.own(), state: null });
    };
    globalThis.addEventListener?.("pagehide", leave, { signal });
    void document.until(() => isOpened(document.state)).then(() => signal.aborted || this.#shareUnsaved());
    remuda.addEventListener("confirmed", () => this.#shareUnsaved(), { signal });
    if (link.awareness) this.#renew(link.awareness.lane).catch(this.#report);
  }

  /** Called after each change of the document. */
  update(): void {
    const { needsRepair } = this.link.history;
    if (this.#greeted && !this.hub.isOpen) {
      this.#greeted = null;
      this.#hasAsked = false;
      this.#relay.leave();
      this.#shared.forget();
    }
    const lane = this.link.awareness?.lane;
    if (this.link.document.state.target === undefined || !lane || !this.hub.isOpen) return;
    if (!this.#greeted) {
      this.#greeted = "relay";
      this.#shared.advance();
      this.#relay.set(this.#shared.own());
      this.#relay.refresh();
      this.#relay.join(lane).catch(this.#report);
      this.#tabs?.postMessage(this.#greeting);
      for (const message of takeFarewells(lane, this.#shared.client)) void this.#say(message);
    }
    if (needsRepair && !this.#hasAsked)
      void this.#say(encode(REQUEST, [this.#room, this.doc.clientID, 0], Y.encodeSnapshot(Y.snapshot(this.doc))));
    this.#hasAsked = needsRepair;
  }

  /** While the document opens, an edit can build on earlier ones that the other tabs lack. */
  shareEdit(update: Uint8Array): void {
    if (isOpened(this.link.document.state)) this.#shareWithTabs(update);
    else this.#shareUnsaved();
  }

  /**
   * Includes the stored edits, and those from before the connection or its confirmation.
   * Another tab would otherwise show them as a stranger's, and call them saved.
   */
  #shareUnsaved(): void {
    for (const edit of this.link.document.edits.unsaved) if (!isRelayed(edit)) this.#shareWithTabs(edit.row.bytes);
  }

  #shareWithTabs(update: Uint8Array): void {
    const message = encode(UPDATE, [], update);
    const page = this.hub.store.holder;
    this.#tabs?.postMessage((page ? { unconfirmed: message, page } : message) satisfies TabMessage);
  }

  hear(payload: Uint8Array, isTab = false): void {
    const message = decode(payload);
    if (!message) return;
    try {
      if (message.kind === UPDATE && isTab) this.link.document.adopt(message.bytes, "tab");
      if (!this.link.awareness) return;
      if (message.kind === REQUEST && !isTab) this.#answer(message);
      if (message.kind === AWARENESS) this.#hearStates(entriesOf(message.bytes), payload.at(-1) === GREETING, isTab);
    } catch (thrown) {
      this.#report(thrown);
    }
  }

  close(): void {
    this.#shared.end();
    const farewell = toMessage({ ...this.#shared.own(), state: null });
    if (this.link.awareness) this.#tabs?.postMessage(farewell);
    if (this.#usesLane) void this.#say(farewell);
    this.#relay.leave();
    this.#end.abort();
    this.#tabs?.close();
    if (this.link.awareness) this.#shared.forget();
    exchanges.get(this.doc)?.delete(this);
    // The farewell has removed their cursor too.
    for (const other of exchanges.get(this.doc) ?? []) other.#greetAgain();
  }

  #greetAgain(): void {
    this.#greeted = null;
    this.update();
  }

  get #usesLane(): boolean {
    return this.#greeted === "lane" || performance.now() < this.#laneUntilMs;
  }

  get #greeting(): Uint8Array {
    return concatenate([toMessage(this.#shared.own()), Uint8Array.of(GREETING)]);
  }

  #hearStates(entries: Entry[], isGreeting: boolean, isTab: boolean): void {
    const admitted = entries.filter((entry) => isTab || this.#relay.admits(entry));
    for (const entry of admitted) this.#shared.hear(entry);
    const usedLane = this.#usesLane;
    if (!isTab && admitted.some(({ client, state }) => client !== this.#shared.client && (state || isGreeting)))
      this.#laneUntilMs = performance.now() + OUTDATED_MS;
    // The newcomer may have missing history.
    if (isGreeting) this.#hasAsked = false;
    // A tab that crashed may not have stored its last edit, so a new tab learns of it only here.
    for (const { source, row } of isGreeting && isTab ? this.link.document.edits.all : [])
      if (source === "tab") this.#shareWithTabs(row.bytes);
    if (isGreeting || usedLane !== this.#usesLane) this.#announce();
  }

  #announce(own: Entry = this.#shared.own()): void {
    if (!this.link.awareness) return;
    this.#relay.set(own);
    this.#greetLane();
    if (own.clock === 0) return;
    const message = toMessage(own);
    this.#tabs?.postMessage(message);
    if (!this.#usesLane) return;
    this.#unsent = message;
    this.#sendState();
  }

  /** Starts or stops using the lane, by whether the relay carries the own state. */
  #greetLane(): void {
    const { needsLane, sizeError } = this.#relay;
    if (!needsLane) this.#hasReportedSize = false;
    else if (sizeError && !this.hub.canAppend) this.#reportSize("a viewer's limit", sizeError);
    if (needsLane && this.#greeted === "relay") {
      this.#shared.advance();
      void this.#say(this.#greeting);
    }
    this.#greeted &&= needsLane ? "lane" : "relay";
  }

  /** Appends what a member lacks who cannot get it from the store, or who runs version 0.1. */
  #answer({ numbers: [room, client = 0], bytes }: Message): void {
    if (room !== this.#room || client === this.doc.clientID) return;
    this.link.document.repair(Y.decodeSnapshot(bytes));
    void this.#say(encode(ANSWERED, [room, client]));
  }

  async #say(payload: Uint8Array): Promise<void> {
    const { hub } = this;
    const lane = this.link.awareness?.lane;
    if (!lane || this.#end.signal.aborted) return;
    if (!hub.isOpen || !hub.canAppend) return;
    const expiresAtMs = BigInt(Date.now() + OUTDATED_MS + hub.remuda.status.clockOffsetMs);
    const nonce = this.#isWorthLane ? this.link.awareness?.nonce : undefined;
    const isState = payload[0] === AWARENESS;
    try {
      await hub.send("presence", { lane, payload, expiresAtMs }, nonce);
      if (isState) this.#hasReportedSize = false;
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (isState && hasCode(error, RECORD_TOO_LARGE)) this.#reportSize("a record's limit", error);
      else this.#report(error);
    }
  }

  #reportSize(limit: string, cause: RemudaError): void {
    if (this.#hasReportedSize) return;
    this.#hasReportedSize = true;
    const details = `the awareness state exceeds ${limit}, so other members do not get it: ${cause.details ?? cause.meaning}`;
    this.#report(RemudaError.client("client/invalid-argument", details, cause));
  }

  get #isWorthLane(): boolean {
    const { provided, remuda } = this.hub;
    if (provided.size <= FEW_DOCUMENTS) return true;
    return Object.keys(this.awareness.getLocalState() ?? {}).length > 0 && remuda.creations.length === 0;
  }

  async #renew(lane: string): Promise<void> {
    for (;;) {
      await this.hub.remuda.wait(RENEW_MS, { signal: this.#end.signal });
      this.#shared.renew();
      if (this.#greeted) await this.#relay.join(lane);
    }
  }

  readonly #report = (thrown: unknown): void => {
    const error = RemudaError.from(thrown);
    if (!this.#end.signal.aborted && !isInterruption(error) && !hasCode(error, EXPECTED))
      this.link.document.report(error);
  };
}
