/** The subscriptions of a client's status, by key. A status wakes only the waiters that it concerns. */
import type { Status, SubscriptionStatus } from "./types.js";

export class Statuses {
  #status: Status | undefined;
  readonly #byKey = new Map<string, SubscriptionStatus>();
  readonly #watchers = new Map<string | null, Set<() => void>>();

  get(key: string): SubscriptionStatus | undefined {
    return this.#byKey.get(key);
  }

  /** Calls back after each change of this subscription, of the connection or of `halted`. Returns the function that undoes it. */
  watch(key: string | null, changed: () => void): () => void {
    const watchers = this.#watchers.get(key) ?? new Set();
    this.#watchers.set(key, watchers.add(changed));
    return () => {
      if (watchers.delete(changed) && watchers.size === 0) this.#watchers.delete(key);
    };
  }

  /** An unchanged subscription is the same object as in the previous status. */
  update(status: Status): void {
    const before = this.#status;
    this.#status = status;
    const changed = status.subscriptions.filter(
      (it, at) => it !== before?.subscriptions[at] && it !== this.get(it.key),
    );
    for (const subscription of changed) this.#byKey.set(subscription.key, subscription);
    const keys = changed.map(({ key }) => key).concat(this.#dropEnded(status));
    const concernsAll = status.connection !== before?.connection || status.halted !== before.halted;
    if (concernsAll) this.wakeAll();
    else this.#wake(keys);
  }

  wakeAll(): void {
    this.#wake([...this.#watchers.keys()]);
  }

  #wake(keys: (string | null)[]): void {
    for (const key of keys) for (const watcher of [...(this.#watchers.get(key) ?? [])]) watcher();
  }

  /** Returns the keys of the subscriptions that have ended. */
  #dropEnded({ subscriptions }: Status): string[] {
    if (this.#byKey.size === subscriptions.length) return [];
    const open = new Set(subscriptions.map(({ key }) => key));
    return [...this.#byKey.keys()].filter((key) => !open.has(key) && this.#byKey.delete(key));
  }
}

/** Whether a subscription has failed behind a signed floor, from which it can continue. */
export function hasExpired(status: SubscriptionStatus | undefined): boolean {
  return status?.state === "failed" && status.floor !== null && status.failure?.code === "provider/cursor-too-old";
}

/** The keys of the subscriptions that have failed since an earlier status, or have failed again. */
export function newlyFailed(before: Status, now: Status): string[] {
  const failed = (status: Status): SubscriptionStatus[] =>
    status.subscriptions.filter(({ state }) => state === "failed");
  const known = new Map(failed(before).map(({ key, failure }) => [key, failure?.atMs]));
  const added = failed(now).filter(({ key, failure }) => !known.has(key) || known.get(key) !== failure?.atMs);
  return added.map(({ key }) => key);
}
