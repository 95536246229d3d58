/// <reference types="node" />
/** The files of the WebAssembly provider. Its database calls these synchronously, and syncs before it acknowledges. */
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { newFile, plainName, storedFile } from "../node/file-names.js";
import { createPrivateFolder, syncParent } from "../node/private-files.js";

class DataFile {
  constructor(private readonly fd: number) {}

  size(): bigint {
    return fs.fstatSync(this.fd, { bigint: true }).size;
  }

  readAt(offset: bigint, out: Uint8Array): void {
    if (fs.readSync(this.fd, out, 0, out.length, offset) < out.length)
      throw new Error("The database file is truncated.");
  }

  writeAt(offset: bigint, data: Uint8Array): void {
    for (let done = 0; done < data.length; )
      done += fs.writeSync(this.fd, data, done, data.length - done, Number(offset) + done);
  }

  resize(size: bigint): void {
    fs.ftruncateSync(this.fd, Number(size));
  }

  sync(): void {
    fs.fdatasyncSync(this.fd);
  }

  close(): void {
    fs.closeSync(this.fd);
  }
}

export class DataFolder {
  /** Creates the folder, and locks it for the life of this process. */
  constructor(private readonly path: string) {
    createPrivateFolder(path);
    // Each process announces itself before it looks, so of two that start at once at least one sees the other.
    const own = newFile(path, `${process.pid}.pid`);
    fs.writeFileSync(own, "");
    process.once("exit", () => fs.rmSync(own, { force: true }));
    for (const name of fs.readdirSync(path).filter((name) => /^\d+\.pid$/.test(plainName(name)))) {
      const pid = Number.parseInt(plainName(name), 10);
      if (pid === process.pid) continue;
      if (isRunning(pid))
        throw new Error(
          `Process ${pid} is using ${path}. Stop it or pass another --data. If it is no provider, delete ${name} there.`,
        );
      fs.rmSync(join(path, name), { force: true });
    }
  }

  /** Opens a file, private to the user. A missing file and its folders are created durably. */
  open(name: string): DataFile {
    const path = storedFile(this.path, name);
    const created = fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600);
    if (fs.fstatSync(fd).mode & 0o007) fs.fchmodSync(fd, 0o600);
    for (const entry of created ? [path, dirname(path), created] : [path]) syncParent(entry);
    return new DataFile(fd);
  }

  size(name: string): bigint {
    return fs.statSync(storedFile(this.path, name), { bigint: true, throwIfNoEntry: false })?.size ?? 0n;
  }

  rename(from: string, to: string): void {
    fs.renameSync(storedFile(this.path, from), storedFile(this.path, to));
    syncParent(join(this.path, to));
  }

  remove(name: string): void {
    const path = storedFile(this.path, name);
    if (!fs.existsSync(path)) return;
    fs.rmSync(path, { recursive: true });
    syncParent(path);
  }

  /** The names of a folder's subfolders. */
  list(name: string): string[] {
    const path = join(this.path, name);
    const entries = fs.existsSync(path) ? fs.readdirSync(path, { withFileTypes: true }) : [];
    return entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
  }
}

export function isRunning(pid: number): boolean {
  try {
    // A killed process stays a zombie where nothing reaps it, as in many containers.
    return process.platform === "linux"
      ? !/\) Z /.test(fs.readFileSync(`/proc/${pid}/stat`, "utf8"))
      : process.kill(pid, 0);
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === "EPERM";
  }
}
