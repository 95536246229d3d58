/** Shows a document's stored copy and asks for the rest as soon as `connect(url)` knows the user, while the worker still starts. */

import { RemudaError } from "../common/error.js";
import { type Row, RowStore } from "../documents/row-store.js";
import { documentTable } from "../documents/table.js";
import { askEarly } from "./bundle.js";
import type { Document } from "./document.js";
import { laneNonce } from "./lanes.js";
import { Replica } from "./replica.js";
import type { Room } from "./types.js";
import type { EarlyConnection } from "./typist.js";

/** The longest time that the worker's start waits for a stored document. */
const DELAY_MS = 100;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** The rows of the first owner in this browser's database; undefined if it is empty. */
async function firstOwner(): Promise<RowStore | undefined> {
  const [[owner] = []] = await documentTable.keys([], 1);
  return owner === undefined ? undefined : new RowStore(documentTable, owner, true);
}

interface Stored {
  /** Undefined if no lane is stored for the room's name. */
  lane: string | undefined;
  edits: Row[];
  states: Row[];
}

export class Preview {
  #shownOwner: string | undefined;
  /** The load is as quick as a preview then. */
  #isConnected = false;

  constructor(
    private readonly connection: object & EarlyConnection,
    private readonly room: Room,
  ) {
    void Promise.allSettled([connection]).then(([{ status }]) => {
      this.#isConnected = status === "fulfilled";
    });
  }

  /** It needs a promise of `connect(url)` itself. `isConnecting` says whether the provider may use the network. */
  run(document: Document, isConnecting: () => boolean, usesDisk: boolean): void {
    if (!this.connection.created) return;
    // Most browsers hold the rows of one user and stream. They are read while the access request names the user.
    const likely = usesDisk ? firstOwner() : Promise.resolve(undefined);
    // The load reads the same rows, and reports the same failure.
    const shown = Promise.allSettled([this.#show(document, isConnecting, likely)]);
    if (!usesDisk) return;
    // Starting the worker and compiling its module would compete for the processor. A first visit starts them at once.
    const drawn = likely.then((store) => store && shown.then(() => sleep(0)));
    this.connection.delay ??= Promise.race([Promise.allSettled([drawn]), sleep(DELAY_MS)]);
  }

  async #read(store: RowStore, nonce: string | undefined): Promise<Stored> {
    const lane = nonce ? await store.laneOf(nonce) : (this.room as { document: string }).document;
    const [edits, states] = lane ? await store.readDocument(lane) : [[], []];
    return { lane, edits, states };
  }

  async #show(document: Document, isConnecting: () => boolean, likely: Promise<RowStore | undefined>): Promise<void> {
    const [guess, nonce] = await Promise.all([likely, laneNonce(this.room, "document")]);
    if (this.#isConnected) return;
    const guessed = guess && this.#read(guess, nonce);
    // Another owner's rows are dropped, with any failure to read them.
    void Promise.allSettled([guessed]);
    const client = await this.connection.created;
    if (!client || this.#isConnected) return;
    const store = RowStore.of(client);
    const isGuessed = guess?.table === store.table && guess.owner === store.owner;
    const { lane, edits, states } = await ((isGuessed && guessed) || this.#read(store, nonce));
    if (document.link) return;
    const stored = new Replica();
    const updates = stored.restore(states);
    if (isConnecting() && !document.options.snapshots)
      document.setEarly(askEarly(client, nonce ? { nonce } : { lane: `${lane}` }, stored));
    if (edits.length + states.length === 0) return;
    this.#shownOwner = store.owner;
    document.preview([...updates, ...edits.map(({ bytes }) => bytes)], states);
  }

  /** The client is open. Throws if a later attempt has opened another user's or stream's, which must not get the shown content. */
  end({ owner }: RowStore): void {
    if (this.#shownOwner && this.#shownOwner !== owner) throw RemudaError.client("client/user-changed");
  }

  /** Only the WebAssembly derives a lane from a name, so the next preview needs it stored. */
  async remember(store: RowStore, nonce: string | undefined, lane: string): Promise<void> {
    if (this.connection.created && nonce && !(await store.laneOf(nonce))) await store.nameLane(nonce, lane);
  }
}
