import * as Y from "yjs";
import { RemudaError } from "../common/error.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Item } from "../cbqs/types.js";
import { Joiner } from "./message.js";

/** What a replica tells while it follows. */
export interface ReplicaListener {
  /** Everything that this browser had stored is in the replica. */
  loaded(): void;
  /** An item is in it, with the update that it completed. */
  took(item: Item, update: Uint8Array | null): void;
  /** A record was left out. */
  refused(error: RemudaError): void;
}

/** A document made of verified and durable items alone (CIP-39 §15): nothing that was only painted or edited here can be in it. */
export class Replica {
  readonly doc: Y.Doc;
  /** The last item that is in it. */
  item = 0n;
  readonly #joiner = new Joiner();
  /** The item before the first one that waits for its key. */
  #sealed: bigint | null = null;

  constructor(gc: boolean) {
    this.doc = new Y.Doc({ gc });
  }

  /**
   * Follows the lane until the signal is aborted. Behind a signed floor it goes on with a gap, which is an item: what lay there comes from others.
   * Throws what ended the subscription.
   */
  async follow(remuda: Remuda, lane: string, signal: AbortSignal, listener: ReplicaListener): Promise<void> {
    while (!signal.aborted) {
      const again = new AbortController();
      const either = AbortSignal.any([signal, again.signal]);
      const onKey = () => {
        if (this.#sealed !== null) again.abort();
      };
      remuda.addEventListener("key", onKey, { signal: either });
      const subscription = remuda.subscribe({ lanes: [lane], verification: "scoped-proofs", after: this.item, signal: either });
      try {
        const items = subscription[Symbol.asyncIterator]();
        let next = items.next();
        next.catch(() => undefined);
        const stored = (await subscription.boundary())?.lastItem ?? 0n;
        for (;;) {
          if (this.item >= stored) listener.loaded();
          const { done, value } = await next;
          if (done) return;
          this.#take(value, listener);
          next = items.next();
        }
      } catch (thrown) {
        if (signal.aborted) return;
        if (again.signal.aborted) this.item = this.#sealed ?? this.item;
        else if (RemudaError.from(thrown).code === "provider/cursor-too-old") await subscription.acceptGap();
        else throw thrown;
        this.#sealed = null;
      } finally {
        again.abort();
      }
    }
  }

  #take(item: Item, listener: ReplicaListener): void {
    this.item = item.item;
    let update: Uint8Array | null = null;
    if (item.kind === "record") {
      if (item.payload) update = this.#joiner.take(item.payload);
      else if (item.sealed === "encryption/no-key") this.#sealed ??= item.item - 1n;
    }
    if (update && !applies(this.doc, update, this)) {
      listener.refused(RemudaError.client("client/not-an-update", `item ${item.item}`));
      update = null;
    }
    listener.took(item, update);
  }
}

/** Applies an update; false when it is none. Whoever may append to a lane may append anything. */
export function applies(doc: Y.Doc, update: Uint8Array, origin: unknown): boolean {
  try {
    Y.applyUpdate(doc, update, origin);
    return true;
  } catch {
    return false;
  }
}
