/** Applies the `storage` option in Node: memory by default, or a folder that stays locked while its client is open. */

import type { Profile, StoragePath } from "../common/profile.js";
import { isDurable } from "../keys/user-store.js";
import type { Holdable, WorkerLike } from "../runtime/supervisor.js";
import { spawn } from "./spawn.js";

/** Where a client stores its data and runs. */
export interface Placement {
  storage: "durable" | "memory";
  spawn: ((feeds?: WebAssembly.Module) => WorkerLike) & Holdable;
  /** Absent in memory. */
  durable?: { profile: Profile; path: string } & Required<Holdable>;
}

/** Opens a client in memory, unless `storage` says otherwise. */
export function openClient<Client>(
  storage: "durable" | "memory" | StoragePath | undefined,
  open: (placement: Placement) => Promise<Client>,
): Promise<Client> {
  return storage != null && isDurable({ storage }) ? withFolder(storage, open) : open({ storage: "memory", spawn });
}

/** Runs `task` with the folder locked. A client that it opens holds the lock for longer. */
export async function withFolder<T>(
  storage: unknown,
  task: (placement: Required<Placement>) => Promise<T>,
): Promise<T> {
  // A client in memory needs none of these modules.
  const { Folder } = await import("./storage/folder.js");
  const folder = Folder.at(storage);
  const release = folder.hold();
  try {
    const { thread, profile, location, hold } = folder;
    const durable = { profile, path: location.folder, hold };
    return await task({ storage: "durable", spawn: Object.assign(thread.spawn, { hold }), durable });
  } finally {
    await release();
  }
}
