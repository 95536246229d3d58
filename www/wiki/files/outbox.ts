/** The files that earlier releases queued in Cache Storage. A start moves them to the package's queue. */
import type { FileName } from "./address.js";

const keyOf = (id: string): string => new URL(`/uploads/${id}`, location.href).href;

export class Outbox {
  readonly name: string;

  constructor(database: string) {
    this.name = `${database} uploads`;
  }

  async list(): Promise<FileName[]> {
    if (!(await globalThis.caches?.has(this.name))) return [];
    const keys = await (await caches.open(this.name)).keys();
    return keys.map(({ url, headers }) => ({
      id: url.slice(-64),
      name: decodeURIComponent(headers.get("name") ?? ""),
    }));
  }

  async get(id: string): Promise<Blob | undefined> {
    return (await (await caches.open(this.name)).match(keyOf(id)))?.blob();
  }

  async delete(id: string): Promise<void> {
    await (await caches.open(this.name)).delete(keyOf(id));
  }

  async clear(): Promise<void> {
    await caches.delete(this.name);
  }
}
