/** Stream state in IndexedDB, shared safely by the owner's tabs. */

import type { StateStore } from "../../admin/state/state.js";
import type { KeyStore } from "../../keys/key-store.js";
import { openKeyStore } from "../../keys/key-store.js";

export function stateStore(name: string): StateStore {
  const database = `remuda-admin:${name}`;
  const withStore = <T>(task: (store: KeyStore) => Promise<T>): Promise<T> =>
    openKeyStore(database).then((store) => task(store).finally(store.close));
  return {
    get: (key) => withStore((store) => store.get(key) as Promise<string | undefined>),
    // A Web Lock never expires while its holder runs.
    compareAndSet: async (key, expected, value) =>
      await navigator.locks.request(`${database}:${key}:write`, () =>
        withStore(async (store) => {
          if (((await store.get(key)) ?? null) !== expected) return false;
          await store.put(key, value);
          return true;
        }),
      ),
    lock: async (key, task) => await navigator.locks.request(`${database}:${key}`, task),
  };
}
