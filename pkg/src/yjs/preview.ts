/**
 * Shows a document's stored copy and asks for the rest as soon as `connect(url)` knows the user, while the worker still starts.
 * Without a stored copy, the first reader shows the answer.
 */

import type { EarlyConnection } from "../access/start/typist.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { RemudaError } from "../common/error.js";
import { askEarly, type LaneName } from "../documents/bundle.js";
import { isUnaccepted, type Row, RowStore } from "../documents/row-store.js";
import { documentTable } from "../documents/table.js";
import { loadReader, readFirst } from "../first-reader/read.js";
import type { Document } from "./document.js";
import { firstUpdates } from "./first-text.js";
import { laneNonce } from "./lanes.js";
import { Replica } from "./replica.js";
import type { Room } from "./types.js";

/** The longest time that the worker's start waits for a stored document. */
const DELAY_MS = 100;
/** The same for the first reader's requests. Their answers would queue behind the client's download. */
const FIRST_DELAY_MS = 500;
/** The longest time that later documents wait for the first one, once the client is open. */
const LEAD_MS = 300;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** The rows of the first owner in this browser's database; undefined if it is empty. */
async function firstOwner(): Promise<RowStore | undefined> {
  const [[owner] = []] = await documentTable.keys([], 1);
  return owner === undefined ? undefined : new RowStore(documentTable, owner, true);
}

interface Stored {
  edits: Row[];
  states: Row[];
}

interface Start {
  isConnecting(): boolean;
  usesDisk: boolean;
  likely: Promise<RowStore | undefined>;
  /** The first reader's module, if this document may use it. */
  reader: URL | undefined;
  /** Lets the client load. */
  onAnswered(): void;
}

export class Preview {
  /** Present once the first reader's text shows. It stores an edit with that text, so that a reload shows both. */
  storeEdit: ((row: Row) => void) | undefined;
  /** An application may open many documents once it has its first text. They load after the shown one has synced. */
  readonly turn: Promise<unknown> | undefined;
  #shownOwner: string | undefined;
  /** The owner whose rows have the lane of this room's name. */
  #namedIn: string | undefined;
  /** Undefined while the first attempt to connect runs. */
  #outcome: "fulfilled" | "rejected" | undefined;

  constructor(
    private readonly connection: object & EarlyConnection,
    private readonly room: Room,
  ) {
    this.turn = connection.lead;
    void Promise.allSettled([connection]).then(([{ status }]) => {
      this.#outcome = status;
    });
  }

  /** It needs a promise of `connect(url)` itself. `isConnecting` says whether the provider may use the network. */
  run(document: Document, isConnecting: () => boolean, usesDisk: boolean): void {
    if (!this.connection.created) return;
    // Most browsers hold the rows of one user and stream. They are read while the access request names the user.
    const likely = usesDisk ? firstOwner() : Promise.resolve(undefined);
    const { base, snapshots } = document.options;
    const reader = base || snapshots || !isConnecting() ? undefined : this.connection.firstRead?.request();
    // The load reads the same rows and the same answer, and reports the same failure.
    const answered = new Promise<unknown>((resolve) => {
      const onAnswered = (): void => resolve(null);
      this.#show(document, { isConnecting, usesDisk, likely, reader, onAnswered }).then(resolve, resolve);
    });
    if (!usesDisk) return;
    // Starting the worker and compiling its module would compete for the processor.
    const [drawn, limit] = [answered.then(() => sleep(0)), sleep(DELAY_MS)];
    const ready = likely.then((store) => (store ? Promise.race([drawn, limit]) : reader && answered));
    // A slow device takes long to make its keys, so the time counts from the access request.
    const asked = (): Promise<unknown> => Promise.race([this.connection.token, sleep(FIRST_DELAY_MS)]);
    const longest = reader ? asked().then(() => sleep(FIRST_DELAY_MS)) : limit;
    this.connection.delay ??= Promise.race([Promise.allSettled([ready]), longest]);
  }

  /** The load is as quick as a preview then. */
  #isConnected(): boolean {
    return this.#outcome === "fulfilled";
  }

  async #read(store: RowStore, nonce: string | undefined): Promise<Stored> {
    const lane = nonce ? await store.laneOf(nonce) : (this.room as { document: string }).document;
    if (lane) this.#namedIn = store.owner;
    const [edits, states] = lane ? await store.readDocument(lane) : [[], []];
    return { edits, states };
  }

  async #show(document: Document, start: Start): Promise<void> {
    const { isConnecting, usesDisk, likely, reader } = start;
    const [guess, nonce] = await Promise.all([likely, laneNonce(this.room, "document")]);
    if (this.#isConnected()) return;
    if (reader && !guess) void loadReader(reader);
    const guessed = guess && this.#read(guess, nonce);
    // Another owner's rows are dropped, with any failure to read them.
    void Promise.allSettled([guessed]);
    const client = await this.connection.created;
    if (!client || this.#isConnected()) return;
    const store = RowStore.of(client);
    // The start may have finished a sign-out since the guess was read.
    const isSameTable = guess?.table.database === store.table.database && !client.session.stored.sessions.hasDeleted;
    const isGuessed = isSameTable && guess?.owner === store.owner;
    // A first visit has no rows, and a read would wait until their key is written.
    const { edits = [], states = [] } =
      usesDisk && !guess ? {} : await ((isGuessed && guessed) || this.#read(store, nonce));
    if (document.link) return;
    const stored = new Replica();
    const updates = stored.restore(states);
    const name = nonce ? { nonce } : { lane: (this.room as { document: string }).document };
    if (isConnecting() && !this.turn && !document.options.snapshots) document.setEarly(askEarly(client, name, stored));
    if (edits.length + states.length === 0) return this.#showFirst(document, client, name, start);
    this.#shownOwner = store.owner;
    // Another tab may delete these rows before the load reads them.
    for (const { bytes } of edits.filter(isUnaccepted)) document.unaccepted.add(bytes);
    document.preview([...updates, ...edits.map(({ bytes }) => bytes)], states);
  }

  async #showFirst(document: Document, client: Remuda, name: LaneName, { reader, onAnswered }: Start): Promise<void> {
    const [{ early }, access] = [document, this.connection.firstRead?.access];
    if (!early || !reader || !access || !(await loadReader(reader))) return;
    const hasAuthors = Boolean(access.answer.authors);
    const [contents] = (await early(client, document.replica))?.contents ?? [];
    if (!hasAuthors) onAnswered();
    const content = contents && !this.#outcome && (await readFirst(client, access, name, contents));
    onAnswered();
    if (!content || this.#outcome || !document.view || !document.early) return;
    const updates = firstUpdates(content, hasAuthors, document.view);
    if (updates.length === 0) return;
    const [store, { lane }, nonce] = [RowStore.of(client), content, "nonce" in name ? name.nonce : undefined];
    this.#shownOwner = store.owner;
    document.edits.setNonce(nonce);
    this.storeEdit = (row) => {
      // A sign-out may have ended the start.
      if (this.#outcome === "rejected") return;
      const rows = document.storeDependencies().length > 0 ? document.rows() : [row];
      // The safety net has the edit too, and reports a failing database.
      void Promise.allSettled([store.write(lane, rows), nonce && store.nameLane(nonce, lane)]);
    };
    const late = Promise.allSettled([this.connection]).then(() => sleep(LEAD_MS));
    this.connection.lead ??= Promise.race([late, Promise.allSettled([document.until(() => document.isSynced)])]);
    document.showFirst(updates);
  }

  /** The client is open. Throws if a later attempt has opened another user's or tenant's, which must not get the shown content. */
  end(store: RowStore): void {
    if (this.#shownOwner && !store.continues(this.#shownOwner)) throw RemudaError.client("client/user-changed");
  }

  /** Only the WebAssembly derives a lane from a name, so the next preview needs it stored. */
  async remember(store: RowStore, nonce: string | undefined, lane: string): Promise<void> {
    const isKnown = this.#namedIn === store.owner && this.#shownOwner === store.owner;
    if (this.connection.created && nonce && !isKnown && !(await store.laneOf(nonce))) await store.nameLane(nonce, lane);
  }
}
