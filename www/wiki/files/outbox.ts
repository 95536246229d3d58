/** Files that wait for their upload, in the browser's Cache Storage. All tabs share them. */
import type { FileName } from "./address.js";

const keyOf = (id: string): string => new URL(`/uploads/${id}`, location.href).href;

export class Outbox {
  readonly name: string;

  constructor(database: string) {
    this.name = `${database} uploads`;
  }

  async list(): Promise<FileName[]> {
    const keys = await (await caches.open(this.name)).keys();
    return keys.map(({ url, headers }) => ({
      id: url.slice(-64),
      name: decodeURIComponent(headers.get("name") ?? ""),
    }));
  }

  async get(id: string): Promise<Blob | undefined> {
    return (await (await caches.open(this.name)).match(keyOf(id)))?.blob();
  }

  async put({ id, name }: FileName, content: Blob): Promise<void> {
    const key = new Request(keyOf(id), { headers: { name: encodeURIComponent(name) } });
    await (await caches.open(this.name)).put(key, new Response(content));
  }

  async delete(id: string): Promise<void> {
    await (await caches.open(this.name)).delete(keyOf(id));
  }

  async clear(): Promise<void> {
    await caches.delete(this.name);
  }
}
