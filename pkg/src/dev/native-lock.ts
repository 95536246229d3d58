/// <reference types="node" />
/**
 * After a SIGKILL of `remuda dev`, its native provider needs a moment to close the database.
 * A file `PID.native` in the data folder makes the next `remuda dev` wait for that.
 */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { newFile, plainName } from "../node/file-names.js";
import { isRunning } from "./data-folder.js";

const PATIENCE_MS = 15_000;
const POLL_MS = 20;

/** Records that a child of this process uses the folder. Returns a function that removes the record. */
export function markNativeUser(folder: string, pid: number): () => void {
  const path = newFile(folder, `${pid}.native`);
  writeFileSync(path, String(process.pid));
  return () => rmSync(path, { force: true });
}

/** Waits for native providers whose `remuda dev` has died. The folder's own lock refuses a running `remuda dev`. */
export async function awaitOrphans(folder: string): Promise<void> {
  if (!existsSync(folder) || !statSync(folder).isDirectory()) return;
  const deadline = performance.now() + PATIENCE_MS;
  for (const name of readdirSync(folder).filter((name) => /^\d+\.native$/.test(plainName(name)))) {
    const [path, pid] = [join(folder, name), Number.parseInt(plainName(name), 10)];
    const owner = Number(readFileSync(path, "utf8"));
    // A restarted container reuses process ids, and has no orphans.
    if (owner !== process.pid && pid !== process.pid) {
      if (owner > 0 && isRunning(owner)) continue;
      while (isRunning(pid)) {
        if (performance.now() > deadline)
          throw new Error(
            `Process ${pid} is using ${folder}. Stop it or pass another --data. If it is no provider, delete ${name} there.`,
          );
        await sleep(POLL_MS);
      }
    }
    rmSync(path, { force: true });
  }
}
