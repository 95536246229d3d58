/** Reads a device's IndexedDB without the package. */
import type { Tab } from "./device.js";

export const resultOf = <T>(request: IDBRequest<T>): Promise<T> =>
  new Promise((resolve, reject) => {
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error));
  });

function dump(value: unknown): string {
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return new TextDecoder("latin1").decode(value);
  return value && typeof value === "object" ? Object.values(value).map(dump).join("") : String(value);
}

/** All stored values, with one character for each byte. */
export async function storedText({ realm }: Tab): Promise<string> {
  const indexedDB: IDBFactory = realm.scope.indexedDB;
  let all = "";
  for (const { name } of await indexedDB.databases()) {
    const database = await resultOf(indexedDB.open(name));
    for (const store of database.objectStoreNames)
      all += dump(await resultOf(database.transaction(store).objectStore(store).getAll()));
    database.close();
  }
  return all;
}
