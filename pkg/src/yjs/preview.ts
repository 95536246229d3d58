/** Shows a document's stored copy and asks for the rest as soon as `connect(url)` knows the user, while the worker still starts. */
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { RowStore } from "../documents/row-store.js";
import { documentTable } from "../documents/table.js";
import { askEarly } from "./bundle.js";
import type { Document } from "./document.js";
import { laneNonce } from "./lanes.js";
import { Replica } from "./replica.js";
import type { Room } from "./types.js";

/** The longest time that the worker's start waits for a stored document. */
const DELAY_MS = 100;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** The members of a promise of `connect(url)`. */
interface EarlyConnection {
  created?: Promise<Remuda>;
  /** The worker starts once this has resolved. */
  delay?: Promise<unknown>;
}

export class Preview {
  /** Undefined unless the connection is a promise of `connect(url)` itself. */
  readonly #created: Promise<Remuda> | undefined;
  #shownOwner: string | undefined;
  #isOver = false;
  /** The load is as quick as a preview then. */
  #isConnected = false;

  constructor(
    private readonly connection: object & EarlyConnection,
    private readonly room: Room,
  ) {
    this.#created = connection.created;
    void Promise.allSettled([connection]).then(([{ status }]) => {
      this.#isConnected = status === "fulfilled";
    });
  }

  /** It does nothing after `end`. `isConnecting` says whether the provider may use the network. */
  run(document: Document, isConnecting: () => boolean, usesDisk: boolean): void {
    // The load reads the same rows, and reports the same failure.
    const shown = Promise.allSettled([this.#show(document, isConnecting)]);
    if (!this.#created || !usesDisk) return;
    // Starting the worker and compiling its module would compete for the processor. A first visit starts them at once.
    const drawn = documentTable.keys([], 1).then(([row]) => row && shown.then(() => sleep(0)));
    this.connection.delay ??= Promise.race([Promise.allSettled([drawn]), sleep(DELAY_MS)]);
  }

  async #show(document: Document, isConnecting: () => boolean): Promise<void> {
    const [client, nonce] = await Promise.all([this.#created, laneNonce(this.room, "document")]);
    if (!client || this.#isConnected) return;
    const store = RowStore.of(client);
    const lane = nonce ? await store.laneOf(nonce) : (this.room as { document: string }).document;
    const [edits, states] = lane ? await store.readDocument(lane) : [[], []];
    if (this.#isOver) return;
    const stored = new Replica();
    const updates = stored.restore(states);
    if (isConnecting() && !document.options.snapshots)
      document.early = askEarly(client, { ...(nonce ? { nonce } : { lane: `${lane}` }), after: stored.place }, stored);
    if (edits.length + states.length === 0) return;
    this.#shownOwner = store.owner;
    document.preview(
      [...updates, ...edits.map(({ bytes }) => bytes)],
      states.map(({ id }) => id),
    );
  }

  /** The client is open. Throws if a later attempt has opened another user's or stream's, which must not get the shown content. */
  end({ owner }: RowStore): void {
    this.#isOver = true;
    if (this.#shownOwner && this.#shownOwner !== owner) throw RemudaError.client("client/user-changed");
  }

  /** Only the WebAssembly derives a lane from a name, so the next preview needs it stored. */
  async remember(store: RowStore, nonce: string | undefined, lane: string): Promise<void> {
    if (this.#created && nonce && !(await store.laneOf(nonce))) await store.nameLane(nonce, lane);
  }
}
