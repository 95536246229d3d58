/**
 * A backup copies one stream after another. If a page moved and was erased in between, the backup would have it nowhere.
 * `--backup` therefore leaves a mark in the data folder while it runs, and the server erases no original meanwhile.
 */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const MARK = /^backup-(\d+)\.running$/;

/** @type {<T>(data: string, backUp: () => T) => T} */
export function markWhileRunning(data, backUp) {
  const mark = join(data, `backup-${process.pid}.running`);
  writeFileSync(mark, "");
  try {
    return backUp();
  } finally {
    rmSync(mark, { force: true });
  }
}

/** @type {(data: string) => boolean} It removes the mark of a command that was killed. */
export function isBackingUp(data) {
  return readdirSync(data).some((name) => {
    const [, pid] = MARK.exec(name) ?? [];
    if (!pid) return false;
    if (isAlive(Number(pid))) return true;
    rmSync(join(data, name), { force: true });
    return false;
  });
}

/** @type {(pid: number) => boolean} */
function isAlive(pid) {
  try {
    return pid !== process.pid && process.kill(pid, 0);
  } catch (error) {
    // The process of another user cannot be signalled.
    return /** @type {NodeJS.ErrnoException} */ (error).code === "EPERM";
  }
}
