/// <reference types="node" />
/**
 * A lock between processes: the folder `FILE.lock`, whose holder keeps its modification time fresh.
 * Releases up to 0.3.0 use the same folder and times. The libraries for this install signal handlers or need a compiler.
 */
import { mkdir, rmdir, stat, utimes } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** A lock that has not been refreshed for this long belongs to a dead process. */
const STALE_MS = 10_000;
const REFRESH_MS = STALE_MS / 4;
const RETRY_MS = 25;

export interface FileLock {
  /** False once another process has taken the lock, which can happen after this one was paused for ten seconds. */
  isHeld(): Promise<boolean>;
  release(): Promise<void>;
}

/** Waits for the lock of `file`. Throws an error with the code `ELOCKED` if it is still taken after `waitMs`. */
export async function lockFile(file: string, waitMs: number): Promise<FileLock> {
  const folder = `${file}.lock`;
  const deadline = performance.now() + waitMs;
  while (!(await tryCreate(folder))) {
    if (await removeIfStale(folder)) continue;
    if (performance.now() > deadline)
      throw Object.assign(new Error(`Another process holds ${folder}. Try again when it has finished.`), {
        code: "ELOCKED",
      });
    await sleep(RETRY_MS * (1 + Math.random()));
  }
  return hold(folder, await modifiedAt(folder));
}

function hold(folder: string, createdAt: number | undefined): FileLock {
  // The time that this holder last wrote identifies its lock. Each use waits for a refresh that is under way.
  let written = Promise.resolve(createdAt);
  const isOwn = async (time: number | undefined): Promise<boolean> =>
    time !== undefined && time === (await modifiedAt(folder));
  const refresh = async (time: number | undefined): Promise<number | undefined> => {
    if (!(await isOwn(time))) return undefined;
    await utimes(folder, new Date(), new Date());
    return modifiedAt(folder);
  };
  const timer = setInterval(() => {
    // A lock that cannot be refreshed is lost, and `isHeld` reports that.
    written = written.then(refresh).catch(() => undefined);
  }, REFRESH_MS).unref();
  const isHeld = (): Promise<boolean> => written.then(isOwn);
  return {
    isHeld,
    async release(): Promise<void> {
      clearInterval(timer);
      if (await isHeld()) await rmdir(folder).catch(ignoring("ENOENT"));
    },
  };
}

/** Waiters take turns to look, so that one cannot remove the lock that another has just created. */
async function removeIfStale(folder: string): Promise<boolean> {
  if (!(await isStale(folder))) return false;
  const turn = `${folder}.takeover`;
  if (!(await tryCreate(turn))) {
    if (await isStale(turn)) await rmdir(turn).catch(ignoring("ENOENT"));
    return false;
  }
  try {
    if (await isStale(folder)) await rmdir(folder).catch(ignoring("ENOENT"));
    return true;
  } finally {
    await rmdir(turn).catch(ignoring("ENOENT"));
  }
}

/** A time in the future counts too, because the clock may have been set back. */
async function isStale(folder: string): Promise<boolean> {
  const time = await modifiedAt(folder);
  return time !== undefined && Math.abs(Date.now() - time) > STALE_MS;
}

async function tryCreate(folder: string): Promise<boolean> {
  return (await mkdir(folder).then(() => true, ignoring("EEXIST"))) ?? false;
}

function modifiedAt(folder: string): Promise<number | undefined> {
  return stat(folder).then(({ mtimeMs }) => mtimeMs, ignoring("ENOENT"));
}

function ignoring(code: string): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (error.code !== code) throw error;
    return undefined;
  };
}
