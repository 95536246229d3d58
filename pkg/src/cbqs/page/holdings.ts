import type { AnySpec } from "../options.js";

/** What the worker is asked for. */
export interface HoldingsOwner {
  subscribe(spec: AnySpec): Promise<string>;
  unsubscribe(key: string): Promise<unknown>;
  /** The last holder of this page has left. */
  left(key: string): void;
}

interface Held {
  spec: AnySpec;
  holders: number;
  watchers: Set<() => void>;
  /** The last item that its waits were woken for. */
  lastItem: bigint | null;
}

/** The subscriptions that this page holds open, by key: each is one for the worker, however many iterators it has. */
export class Holdings {
  readonly #owner: HoldingsOwner;
  readonly #held = new Map<string, Held>();

  constructor(owner: HoldingsOwner) {
    this.#owner = owner;
  }

  async acquire(spec: AnySpec): Promise<string> {
    const key = await this.#owner.subscribe(spec);
    const held = this.#held.get(key);
    if (held) {
      held.holders += 1;
      // The worker counts each of its calls as one holder.
      await this.#owner.unsubscribe(key);
    } else {
      this.#held.set(key, { spec, holders: 1, watchers: new Set(), lastItem: null });
    }
    return key;
  }

  /** Undoes one `acquire`. */
  release(key: string): void {
    const held = this.#held.get(key);
    if (!held || --held.holders > 0) return;
    this.#held.delete(key);
    this.#owner.left(key);
  }

  /** Calls back whenever a wait for items should look again, until undone. */
  watch(key: string, changed: () => void): () => void {
    const watchers = this.#held.get(key)?.watchers;
    watchers?.add(changed);
    return () => watchers?.delete(changed);
  }

  /** Has the waits of one subscription look again, or of all. */
  wake(key?: string): void {
    for (const [held, { watchers }] of this.#held) {
      if (key === undefined || key === held) for (const changed of [...watchers]) changed();
    }
  }

  /** Has the waits of one subscription look again where it has other items than before: most commits move a position past what is not for it. */
  committed(key: string, lastItem: bigint): void {
    const held = this.#held.get(key);
    if (!held || held.lastItem === lastItem) return;
    held.lastItem = lastItem;
    this.wake(key);
  }

  /** Subscribes to all of it with a worker that knows of none. */
  async renew(): Promise<void> {
    await Promise.all([...this.#held.values()].map(({ spec }) => this.#owner.subscribe(spec)));
  }
}
