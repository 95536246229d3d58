/**
 * Finds out whether a write may call `commit()` before its requests have answered.
 *
 * The standard aborts such a transaction if any request fails. Firefox aborts it only if the last one fails, and
 * otherwise commits the rest. A write would then pass its session's tombstone, or be stored in part on a full disk.
 * A write therefore commits early only after the engine has aborted a trial.
 */

/** The trial's key. It lies outside every range of rows, and is never left behind. */
const TRIAL_KEY = "ended/trial";

type Engine = Pick<IDBFactory, "open">;

const engines = new WeakMap<Engine, "testing" | "aborts" | "commits">();

export function mayCommitEarly(factory: Engine): boolean {
  return engines.get(factory) === "aborts";
}

/** Starts the trial in this store, unless the engine has had one. A trial without a result is repeated by the next call. */
export function testEngine(factory: Engine, connection: IDBDatabase, storeName: string): void {
  if (engines.has(factory)) return;
  const transaction = connection.transaction([storeName], "readwrite", { durability: "relaxed" });
  const duplicate = requestTrial(transaction.objectStore(storeName));
  if (!duplicate) {
    transaction.abort();
    return;
  }
  // Firefox would report the refused request to the page as an uncaught error.
  transaction.onerror = (event) => event.stopPropagation();
  transaction.oncomplete = () => engines.set(factory, "commits");
  transaction.onabort = () => {
    const hasResult = duplicate.error?.name === "ConstraintError";
    if (hasResult) engines.set(factory, "aborts");
    else engines.delete(factory);
  };
  transaction.commit();
  engines.set(factory, "testing");
}

/** Returns the request that must fail. A full disk may refuse the trial at once, and must not stop a read or a deletion. */
function requestTrial(store: IDBObjectStore): IDBRequest | undefined {
  try {
    store.put(true, TRIAL_KEY);
    const duplicate = store.add(true, TRIAL_KEY);
    store.delete(TRIAL_KEY);
    return duplicate;
  } catch {
    return undefined;
  }
}
