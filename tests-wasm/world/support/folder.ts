/** A provider's data folder in memory. It has the methods of `DataFolder` in `pkg/src/dev`. */

class File {
  bytes = Buffer.alloc(0);
  length = 0;

  constructor(private readonly folder: Folder) {}

  size(): bigint {
    return BigInt(this.length);
  }

  readAt(offset: bigint, out: Uint8Array): void {
    const start = Number(offset);
    if (start + out.length > this.length) throw new Error("The database file is truncated.");
    out.fill(0).set(this.bytes.subarray(start, start + out.length));
  }

  writeAt(offset: bigint, data: Uint8Array): void {
    const end = Number(offset) + data.length;
    if (end > this.bytes.length) this.bytes = Buffer.concat([this.bytes], Math.max(end, 2 * this.bytes.length));
    this.bytes.set(data, Number(offset));
    this.length = Math.max(this.length, end);
    this.folder.onWrite?.(this.bytes.subarray(Number(offset), end));
  }

  resize(size: bigint): void {
    this.length = Number(size);
    this.bytes = this.bytes.subarray(0, this.length);
  }

  sync(): void {}

  close(): void {}
}

export class Folder {
  onWrite: ((bytes: Buffer) => void) | undefined;
  readonly #files = new Map<string, File>();

  open(path: string): File {
    if (!this.#files.has(path)) this.#files.set(path, new File(this));
    return this.#files.get(path);
  }

  size(path: string): bigint {
    return this.#files.get(path)?.size() ?? 0n;
  }

  rename(from: string, to: string): void {
    for (const path of this.#within(from)) {
      this.#files.set(to + path.slice(from.length), this.#files.get(path));
      this.#files.delete(path);
    }
  }

  remove(name: string): void {
    for (const path of this.#within(name)) this.#files.delete(path);
  }

  /** The names of a folder's subfolders. */
  list(name: string): string[] {
    const below = this.#within(name).map((path) => path.slice(name.length + 1).split("/"));
    return [...new Set(below.filter((parts) => parts.length > 1).map(([first]) => first))];
  }

  /** The folder at this moment, like a snapshot of its disk. */
  copy(): Folder {
    const copy = new Folder();
    for (const [path, { bytes, length }] of this.#files)
      Object.assign(copy.open(path), { bytes: Buffer.from(bytes), length });
    return copy;
  }

  /** The paths of the files that contain a text. */
  filesWith(text: string | Uint8Array): string[] {
    return [...this.#files].filter(([, file]) => file.bytes.includes(text)).map(([path]) => path);
  }

  #within(name: string): string[] {
    return [...this.#files.keys()].filter((path) => path === name || path.startsWith(`${name}/`));
  }
}
