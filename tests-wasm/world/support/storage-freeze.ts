/** Freezes a tab between two of its IndexedDB steps. `Tab.freeze` alone would still let it hear its requests. */
import type { Tab } from "./device.js";

export class StorageFreeze {
  isFrozen = false;
  #stepsLeft = Infinity;
  readonly #withheld: (() => void)[] = [];

  /** Create it before the tab opens a database. */
  constructor(private readonly tab: Tab) {
    const { indexedDB } = tab.realm.scope;
    const { open } = indexedDB;
    indexedDB.open = (...args: unknown[]): IDBOpenDBRequest => {
      const request = open(...args);
      request.addEventListener("success", () => this.#watch(request.result));
      return this.#gate(request, "onsuccess");
    };
  }

  /** The tab hears of this many more openings and commits. */
  after(steps: number): void {
    this.#stepsLeft = steps;
  }

  wake(): void {
    this.#stepsLeft = Infinity;
    this.isFrozen = false;
    for (const deliver of this.#withheld.splice(0)) deliver();
    this.tab.back();
  }

  #watch(connection: IDBDatabase): void {
    const { transaction } = connection;
    connection.transaction = (...args): IDBTransaction => this.#gate(transaction.apply(connection, args), "oncomplete");
  }

  #gate<Target extends object>(target: Target, name: string): Target {
    let handler: ((event: Event) => void) | null = null;
    const gated = (event: Event): void => {
      if (this.#stepsLeft-- > 0) return void handler?.(event);
      if (!this.isFrozen) this.tab.realm.pause();
      this.isFrozen = true;
      this.#withheld.push(() => handler?.(event));
    };
    return Object.defineProperty(target, name, {
      get: () => handler && gated,
      set: (given) => {
        handler = given;
      },
    });
  }
}
