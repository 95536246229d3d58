/// <reference types="node" />
/** Changing the owner's key file. After a crash it has its old content or its new content. */
import { open, realpath, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { OwnerKeys } from "../admin/base/keys.js";
import { invalid } from "../common/arguments.js";
import { type FileLock, lockFile } from "../node/file-lock.js";
import { readKeys } from "../platform/node/owner.js";

const LOCK_WAIT_MS = 15_000;

export async function changeKeyFile(path: string, change: (keys: OwnerKeys) => OwnerKeys): Promise<void> {
  // A link stays a link, so that everything else that reads its target gets the new keys.
  const file = await realpath(path).catch(({ code }: NodeJS.ErrnoException) => {
    throw invalid("--keys", "a readable file from `remuda keygen`", `${path} (${code})`);
  });
  // Two commands at once would each write a new seed, and one seed would be lost.
  const lock = await lockFile(file, LOCK_WAIT_MS);
  try {
    const keys = readKeys(file, "--keys");
    await replace(file, `${JSON.stringify(change(keys), null, 2)}\n`, lock);
  } finally {
    await lock.release();
  }
}

/** The new file gets the owner and mode of the old one, because a server may read it as another user. */
async function replace(file: string, text: string, lock: FileLock): Promise<void> {
  const [{ uid, gid, mode }, draft] = [await stat(file), `${file}.new`];
  await rm(draft, { force: true });
  const handle = await open(draft, "wx", 0o600);
  try {
    await handle.chown(uid, gid);
    await handle.chmod(mode);
    await handle.writeFile(text);
    await handle.sync();
  } finally {
    await handle.close();
  }
  if (!(await lock.isHeld())) throw new Error(`Another command is changing ${file}. Run this one again.`);
  await rename(draft, file);
  // Windows cannot open a folder.
  if (process.platform === "win32") return;
  const folder = await open(dirname(file));
  await folder.sync().finally(() => folder.close());
}
