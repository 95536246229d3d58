/** Deletes and breaks a device's databases from one of its tabs. */
import type { Tab } from "./device.js";
import { resultOf } from "./stored-text.js";

export const deleteDatabase = ({ realm }: Tab, name: string): Promise<unknown> =>
  resultOf(realm.scope.indexedDB.deleteDatabase(name));

/**
 * How a connection dies. `throws` is WebKit's reported fault, and `closes` adds the `close` event.
 * `hangs` answers nothing. `hides-commits` stores the rows but never says so.
 */
export const STORAGE_FAULTS = ["throws", "closes", "aborts", "hangs", "hides-commits"] as const;

/** Kills the device's open connections. New ones work, and call `onReopened` for each transaction. */
export function killConnections({ realm }: Tab, fault: (typeof STORAGE_FAULTS)[number], onReopened?: () => void): void {
  const { IDBDatabase, IDBFactory, IDBVersionChangeEvent, setTimeout } = realm.scope;
  const fresh = new WeakSet<object>();
  const [{ open }, { transaction }] = [IDBFactory.prototype, IDBDatabase.prototype];
  IDBFactory.prototype.open = function (...args: unknown[]): IDBOpenDBRequest {
    const request = open.apply(this, args);
    for (const type of ["upgradeneeded", "success"]) request.addEventListener(type, () => fresh.add(request.result));
    return request;
  };
  IDBDatabase.prototype.transaction = function (...args: unknown[]): IDBTransaction {
    if (fresh.has(this)) {
      onReopened?.();
      return transaction.apply(this, args);
    }
    // fake-indexeddb dispatches only its own events, and exports only this class of them.
    if (fault === "closes") setTimeout(() => this.dispatchEvent(new IDBVersionChangeEvent("close")));
    if (fault === "throws" || fault === "closes")
      throw new DOMException("Connection to Indexed Database server lost.", "UnknownError");
    const made = transaction.apply(this, args);
    if (fault === "aborts") {
      made.commit = () => undefined;
      queueMicrotask(() => made._state === "finished" || made.abort());
    } else {
      // The transaction ends without its event, and the next one starts.
      const { dispatchEvent } = made;
      made.dispatchEvent = (event: Event): unknown =>
        event.type === "complete" ? this._rawDatabase.processTransactions() : dispatchEvent.call(made, event);
      if (fault === "hangs") this.addEventListener("success", (event: Event) => event.stopImmediatePropagation(), true);
    }
    return made;
  };
}

/** Makes one method of the documents' object store throw, until the returned function is called. */
export function breakDocumentStore({ realm }: Tab, method: "put" | "getAll", errorName: string): () => void {
  const { prototype } = realm.scope.IDBObjectStore;
  const original = prototype[method];
  prototype[method] = function (...args: unknown[]): IDBRequest {
    if (this.transaction.db.name === "remuda-documents") throw new DOMException("broken", errorName);
    return original.apply(this, args);
  };
  return () => {
    prototype[method] = original;
  };
}
