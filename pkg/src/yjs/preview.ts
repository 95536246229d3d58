/** Shows a document's stored copy as soon as `connect(url)` knows the user, while the worker and its WebAssembly still load. */
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { RowStore } from "../documents/row-store.js";
import { laneNonce } from "./lanes.js";
import { Replica } from "./replica.js";
import type { Room } from "./types.js";

export class Preview {
  /** Undefined unless the connection is a promise of `connect(url)` itself. */
  readonly #created: Promise<Remuda> | undefined;
  #shownOwner: string | undefined;
  #isOver = false;
  /** The load is as quick as a preview then. */
  #isConnected = false;

  constructor(
    connection: object,
    private readonly room: Room,
  ) {
    this.#created = (connection as { created?: Promise<Remuda> }).created;
    void Promise.allSettled([connection]).then(([{ status }]) => {
      this.#isConnected = status === "fulfilled";
    });
  }

  /** `show` gets the updates, and the ids of their rows. It is not called after `end`. */
  async run(show: (updates: Uint8Array[], ids: string[]) => void): Promise<void> {
    const [client, nonce] = await Promise.all([this.#created, laneNonce(this.room, "document")]);
    if (!client || this.#isConnected) return;
    const store = RowStore.of(client);
    const lane = nonce ? await store.laneOf(nonce) : (this.room as { document: string }).document;
    if (!lane) return;
    const [edits, states] = await Promise.all([store.read(lane, "edit"), store.read(lane, "state")]);
    if (this.#isOver || edits.length + states.length === 0) return;
    this.#shownOwner = store.owner;
    show(
      [...new Replica().restore(states), ...edits.map(({ bytes }) => bytes)],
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
