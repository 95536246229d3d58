/** Applies the `storage` option in Node: memory by default, or a folder that stays locked while its client is open. */

import type { Profile, StoragePath } from "../common/profile.js";
import { isDurable } from "../keys/user-store.js";
import type { WorkerLike } from "../runtime/supervisor.js";
import { spawn } from "./spawn.js";
import { Folder } from "./storage/folder.js";

/** Where a client stores its data and runs. */
export interface Placement {
  storage: "durable" | "memory";
  spawn(feeds?: WebAssembly.Module): WorkerLike;
  /** Absent in memory. */
  durable?: { profile: Profile; path: string };
}

interface Closable {
  close(): Promise<void>;
}

function placementOf({ thread, profile, location }: Folder): Required<Placement> {
  return { storage: "durable", spawn: thread.spawn, durable: { profile, path: location.folder } };
}

/** Opens a client in memory, unless `storage` says otherwise. */
export function openClient<Client extends Closable>(
  storage: "durable" | "memory" | StoragePath | undefined,
  open: (placement: Placement) => Promise<Client>,
): Promise<Client> {
  return storage != null && isDurable({ storage }) ? openInFolder(storage, open) : open({ storage: "memory", spawn });
}

/** Opens a client. Its `close()` resolves after the folder is unlocked, if it was the folder's last client. */
export async function openInFolder<Client extends Closable>(
  storage: unknown,
  open: (placement: Required<Placement>) => Promise<Client>,
): Promise<Client> {
  const { folder, release } = Folder.open(storage);
  try {
    const client = await open(placementOf(folder));
    const close = client.close.bind(client);
    let closing: Promise<void> | undefined;
    client.close = () => (closing ??= close().finally(release));
    return client;
  } catch (thrown) {
    await release();
    throw thrown;
  }
}

/** Runs `task` with the folder locked. */
export async function withFolder<T>(
  storage: unknown,
  task: (placement: Required<Placement>) => Promise<T>,
): Promise<T> {
  const { folder, release } = Folder.open(storage);
  try {
    return await task(placementOf(folder));
  } finally {
    await release();
  }
}
