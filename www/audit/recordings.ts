/** Keeps a watch's position and recording on disk, so that the page's memory stays flat and a reload loses neither. */
import type { MonitorState } from "remuda/monitor";
import type { NamedFile } from "./files.js";
import { save } from "./save.js";

export class StoredWatch implements MonitorState {
  readonly #name: string;

  /** `subject` is what tells one watch from another. */
  constructor(subject: unknown) {
    this.#name = `remuda-watch-${JSON.stringify(subject)}`;
  }

  async get(key: string): Promise<string | undefined> {
    return (await caches.match(`/${key}`, { cacheName: this.#name }))?.text();
  }

  async set(key: string, value: string | Blob): Promise<void> {
    await (await caches.open(this.#name)).put(`/${key}`, new Response(value));
  }

  async files(): Promise<NamedFile[]> {
    const cache = await caches.open(this.#name);
    const files: NamedFile[] = [];
    for (const { url } of await cache.keys()) {
      const blob = url.endsWith(".audit") && (await (await cache.match(url))?.blob());
      if (blob) files.push({ name: new URL(url).pathname.slice(1), blob });
    }
    return files;
  }

  async exclusively<T>(task: () => Promise<T>): Promise<T> {
    return navigator.locks.request(this.#name, { ifAvailable: true }, (lock) => {
      if (!lock) throw new Error("this watch is running, perhaps in another tab. Stop it first");
      return task();
    });
  }

  delete(): Promise<boolean> {
    return this.exclusively(() => caches.delete(this.#name));
  }
}

/** Several parts are saved as a zip of a folder. */
export async function saveRecording(files: readonly NamedFile[]): Promise<void> {
  const [first, second] = files;
  if (first && !second) return save(first.name, first.blob);
  const { BlobReader, BlobWriter, ZipWriter } = await import("@zip.js/zip.js/lib/zip-core-custom.js");
  // Signatures and ciphertext do not compress.
  const zip = new ZipWriter(new BlobWriter("application/zip"), { useWebWorkers: false, level: 0 });
  for (const { name, blob } of files) await zip.add(`recording/${name}`, new BlobReader(blob));
  save("recording.zip", await zip.close());
}
