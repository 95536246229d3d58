/**
 * The IndexedDB of one device, on fake-indexeddb. That library knows one page, so this adds what a browser does
 * when a tab or worker ends: it aborts that realm's transactions, closes its connections and sends it no more events.
 */
import type { Realm } from "./realm.js";
import { SCRIPTS } from "./scripts.js";

/** fake-indexeddb starts each transaction with this many listeners of its own. */
const OWN_LISTENERS = 3;

export class Databases {
  readonly #library: ReturnType<typeof SCRIPTS.indexedDB>;
  /** The realm of each open request and connection. */
  readonly #owners = new WeakMap<object, Realm>();

  /** `browser` is the realm of the browser's own process, which outlives the tabs. */
  constructor(browser: Realm) {
    browser.scope.setImmediate = browser.inbox();
    this.#library = SCRIPTS.indexedDB(browser);
    const prototype = Object.getPrototypeOf(this.#library.IDBRequest.prototype);
    const [{ dispatchEvent }, admit] = [prototype, this.#admit.bind(this)];
    prototype.dispatchEvent = function (event: Event): boolean {
      return !admit(this, event) || dispatchEvent.call(this, event);
    };
  }

  globalsFor(realm: Realm): object {
    const { indexedDB: factory, ...classes } = this.#library;
    const own = <T extends object>(request: T): T => {
      this.#owners.set(request, realm);
      return request;
    };
    const indexedDB = Object.assign(Object.create(factory), {
      open: (name: string, version?: number) => own(version ? factory.open(name, version) : factory.open(name)),
      deleteDatabase: (name: string) => own(factory.deleteDatabase(name)),
      databases: () => realm.perform(() => factory.databases()),
    });
    return { ...classes, indexedDB };
  }

  /** Whether an event is dispatched. It also notes the owner of a new connection. */
  #admit(target, event: Event): boolean {
    const realm = this.#owners.get(target.transaction?.db ?? target.db) ?? this.#owners.get(target);
    const connection = target instanceof this.#library.IDBOpenDBRequest && event.type !== "blocked" && target._result;
    if (connection && !this.#owners.has(connection)) {
      this.#owners.set(connection, realm);
      if (realm.isEnded) release(connection);
      else realm.onEnd(() => release(connection));
    }
    if (!realm?.isEnded) return true;
    if (!(target instanceof this.#library.IDBTransaction)) return false;
    const { processTransactions } = target.db._rawDatabase;
    target.listeners = target.listeners.filter((it, at) => at < OWN_LISTENERS || it.callback === processTransactions);
    target.oncomplete = target.onabort = target.onerror = null;
    return true;
  }
}

/** A transaction that is already committing still commits. */
function release(connection): void {
  connection.listeners = [];
  for (const transaction of connection._rawDatabase.transactions)
    if (transaction.db === connection && /active$/.test(transaction._state)) transaction.abort();
  connection.close();
  connection._rawDatabase.processTransactions();
}
