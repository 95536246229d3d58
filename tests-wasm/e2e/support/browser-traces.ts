/** Everything that a browser has received or stored. Bytes appear both as text and in hexadecimal. */
import type { Page } from "@playwright/test";

export interface Wire {
  received: string[];
  frames: number;
  /** The data keys in the answers of access endpoints, by stream. */
  keys: Map<string, string[]>;
}

export async function recordWire(page: Page): Promise<Wire> {
  const wire: Wire = { received: [], frames: 0, keys: new Map() };
  const add = (bytes: Buffer): unknown => wire.received.push(bytes.toString(), bytes.toString("hex"));
  page.on("websocket", (socket) =>
    socket.on("framereceived", ({ payload }) => {
      wire.frames++;
      add(Buffer.from(payload));
    }),
  );
  page.on("response", async (response) => {
    if (response.url().includes("/assets/")) return;
    // A request that a reload has cut off has no body.
    const [body] = await Promise.allSettled([response.body()]);
    wire.received.push(response.url());
    if (body.status === "rejected") return;
    add(body.value);
  });
  await page.exposeFunction("onAccess", (text: string) => {
    add(Buffer.from(text));
    const { streamId, dataKeys } = JSON.parse(text);
    wire.keys.set(
      streamId,
      dataKeys.map(({ key }) => key),
    );
  });
  await page.addInitScript(reportAccess);
  return wire;
}

/** Runs in the page. Chromium sometimes has no body for Playwright although the request has succeeded. */
function reportAccess(): void {
  const { fetch } = globalThis;
  globalThis.fetch = async (...args) => {
    const response = await fetch(...args);
    if (response.ok && response.url.endsWith("/access")) await globalThis.onAccess(await response.clone().text());
    return response;
  };
}

/** The names, keys and values of IndexedDB and local storage. */
export function storedText(page: Page): Promise<string> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve, reject) => {
        request.onsuccess = () => resolve(request.result);
        request.onerror = () => reject(request.error);
      });
    const found: unknown[] = [{ ...localStorage }];
    for (const { name } of await indexedDB.databases()) {
      const database = await result(indexedDB.open(name));
      for (const table of database.objectStoreNames) {
        const store = database.transaction(table).objectStore(table);
        found.push(name, await Promise.all([result(store.getAllKeys()), result(store.getAll())]));
      }
      database.close();
    }
    return JSON.stringify(found, (_, value) => {
      if (typeof value === "bigint") return String(value);
      if (!(value instanceof ArrayBuffer || value instanceof Uint8Array)) return value;
      const bytes = new Uint8Array(value);
      return [new TextDecoder().decode(bytes), Array.from(bytes, (it) => it.toString(16).padStart(2, "0")).join("")];
    });
  });
}
