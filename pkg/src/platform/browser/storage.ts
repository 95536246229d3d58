/** Where feeds, broadcasts and their keys are stored in browsers: in the origin's own databases. */
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { loadImportedModules, PRELOAD_MS } from "../../common/lazy.js";
import type { Profile, StoragePath } from "../../common/profile.js";
import { endsWithin } from "../../common/scheduling.js";
import type { StorageOptions } from "../../runtime/source-types.js";
import type { Spawn } from "../../runtime/supervisor.js";

export async function openSource<Options extends StorageOptions & Abortable, Source>(
  open: (options: Options, spawn?: Spawn) => Promise<Source>,
  options: Options,
): Promise<Source> {
  // An open source needs no further download, for instance to make evidence.
  await abortable({ signal: options?.signal }, () => endsWithin(loadImportedModules(), PRELOAD_MS));
  return open(options);
}

export async function openFolder<Client>(
  storage: unknown,
  _open: (profile: Profile, release: () => Promise<void>) => Promise<Client>,
): Promise<Client> {
  throw invalid("storage", "left out in a browser", storage);
}

export function withProfile<T>(_storage: StoragePath | undefined, task: (profile?: Profile) => Promise<T>): Promise<T> {
  return task();
}
