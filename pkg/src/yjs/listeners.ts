/** An exception in a listener of a document stops Yjs in the middle of a transaction. It then never emits an update again. */
import type * as Y from "yjs";

const guarded = new WeakSet<Y.Doc>();

/** Makes `doc` call all its listeners and finish its transactions, before it throws a listener's exception. */
export function guardListeners(doc: Y.Doc): void {
  if (guarded.has(doc)) return;
  guarded.add(doc);
  const exceptions: unknown[] = [];
  doc.emit = (name: string, args: unknown[]): void => {
    for (const listener of [...(doc._observers.get(name) ?? [])]) {
      try {
        listener(...args);
      } catch (thrown) {
        exceptions.push(thrown);
      }
    }
    if (exceptions.length === 0 || isInTransaction(doc)) return;
    const all = exceptions.splice(0);
    throw all.length === 1 ? all[0] : new AggregateError(all, "Listeners of a Y.Doc have thrown");
  };
}

export function isInTransaction(doc: Y.Doc): boolean {
  return doc._transactionCleanups.length > 0;
}

/**
 * Calls `callback` if a transaction of `doc` stays unfinished all the same, until `signal` is aborted.
 * An exception from before the guard has that effect, and so has one in `gcFilter` or in a subdocument's `destroy` listener.
 */
export function onStuck(doc: Y.Doc, signal: AbortSignal, callback: () => void): void {
  let isQueued = false;
  const check = (): void => {
    if (isQueued) return;
    isQueued = true;
    // Transactions are synchronous, so none is running then.
    queueMicrotask(() => {
      isQueued = false;
      if (!signal.aborted && isInTransaction(doc)) callback();
    });
  };
  check();
  doc.on("beforeTransaction", check);
  signal.addEventListener("abort", () => doc.off("beforeTransaction", check));
}
