/** Faults of the user's device. Each is applied to a page and to the workers that it has now. */
import type { Page } from "@playwright/test";

/**
 * How a connection dies. `throws` is WebKit's reported fault, and `closes` adds the `close` event.
 * `hangs` answers nothing. `hides-commits` stores the rows but never says so.
 */
export type StorageFault = "throws" | "closes" | "aborts" | "hangs" | "hides-commits";

/** Kills the open IndexedDB connections of this thread. New ones work. */
export function killConnections(fault: StorageFault): void {
  const fresh = new WeakSet<IDBDatabase>();
  const { open } = IDBFactory.prototype;
  const { transaction } = IDBDatabase.prototype;
  IDBFactory.prototype.open = function (...args): IDBOpenDBRequest {
    const request = open.apply(this, args);
    request.addEventListener("success", () => fresh.add(request.result));
    return request;
  };
  IDBDatabase.prototype.transaction = function (...args): IDBTransaction {
    if (fresh.has(this)) return transaction.apply(this, args);
    if (fault === "closes") setTimeout(() => this.dispatchEvent(new Event("close")));
    if (fault === "throws" || fault === "closes")
      throw new DOMException("Connection to Indexed Database server lost.", "UnknownError");
    const made = transaction.apply(this, args);
    if (fault === "aborts") {
      made.commit = () => undefined;
      queueMicrotask(() => made.abort());
    } else {
      for (const type of fault === "hangs" ? ["success", "complete"] : ["complete"])
        this.addEventListener(type, (event) => event.stopImmediatePropagation(), true);
    }
    return made;
  };
}

export function shiftClock(aheadMs: number): void {
  const scope = globalThis as { trueNow?: () => number };
  const trueNow = scope.trueNow ?? Date.now;
  scope.trueNow = trueNow;
  Date.now = () => trueNow() + aheadMs;
}

async function everywhere<T>(page: Page, script: (argument: T) => void, argument: T): Promise<void> {
  const source = `(${script})(${JSON.stringify(argument)})`;
  await page.evaluate(source);
  for (const worker of page.workers()) {
    await worker.evaluate(source).catch((thrown: Error) => {
      // A worker may end at any moment, and then needs no fault.
      if (!/closed|destroyed/.test(thrown.message)) throw thrown;
    });
  }
}

export const loseStorage = (page: Page, fault: StorageFault): Promise<void> => everywhere(page, killConnections, fault);

export const setClock = (page: Page, aheadMs: number): Promise<void> => everywhere(page, shiftClock, aheadMs);

/** Suspends and resumes the page's clients, which replaces their workers. */
export function freezeAndResume(page: Page): Promise<void> {
  return page.evaluate(() => {
    for (const type of ["freeze", "resume"]) document.dispatchEvent(new Event(type));
  });
}

/** Answers 404 for every script and WebAssembly file, until the returned function is called. */
export async function removeFiles(page: Page): Promise<() => Promise<void>> {
  const files = /\.(js|wasm)$/;
  await page.route(files, (route) => route.fulfill({ status: 404 }));
  return () => page.unroute(files);
}
