/// <reference types="node" />
/** The files of the WebAssembly provider. Its database calls these synchronously, and syncs before it acknowledges. */
import * as fs from "node:fs";
import { join } from "node:path";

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
}

export class DataFolder {
  /** Creates the folder, and locks it for the life of this process. */
  constructor(private readonly path: string) {
    if (fs.mkdirSync(path, { recursive: true, mode: 0o700 })) fs.writeFileSync(join(path, ".gitignore"), "*\n");
    // Each process announces itself before it looks, so of two that start at once at least one sees the other.
    const own = join(path, `${process.pid}.pid`);
    fs.writeFileSync(own, "");
    process.once("exit", () => fs.rmSync(own, { force: true }));
    for (const name of fs.readdirSync(path).filter((name) => /^\d+\.pid$/.test(name))) {
      const pid = Number.parseInt(name, 10);
      if (pid === process.pid) continue;
      if (isRunning(pid))
        throw new Error(
          `Process ${pid} is using ${path}. Stop it or pass another --data. If it is no provider, delete ${name} there.`,
        );
      fs.rmSync(join(path, name), { force: true });
    }
  }

  open(subfolder: string): DataFile {
    fs.mkdirSync(join(this.path, subfolder), { recursive: true });
    return new DataFile(
      fs.openSync(join(this.path, subfolder, "provider.redb"), fs.constants.O_RDWR | fs.constants.O_CREAT),
    );
  }
}

function isRunning(pid: number): boolean {
  try {
    // A killed process stays a zombie where nothing reaps it, as in many containers.
    return process.platform === "linux"
      ? !/\) Z /.test(fs.readFileSync(`/proc/${pid}/stat`, "utf8"))
      : process.kill(pid, 0);
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === "EPERM";
  }
}
