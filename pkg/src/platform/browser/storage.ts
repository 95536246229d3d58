/** Where feeds, broadcasts and their keys are stored in browsers: in the origin's own databases. */
import type { Abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { loadBeforeOpening } from "../../common/lazy.js";
import type { Profile, StoragePath } from "../../common/profile.js";
import { withSessions } from "../../runtime/sign-out/sessions.js";
import type { StorageOptions } from "../../runtime/source-types.js";
import type { Spawn } from "../../runtime/supervisor.js";

export async function openSource<Options extends StorageOptions & Abortable, Source>(
  open: (options: Options, spawn?: Spawn, folder?: Profile) => Promise<Source>,
  options: Options,
): Promise<Source> {
  const starting = withSessions(options);
  await loadBeforeOpening(options);
  return open(starting);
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

/** A browser stores durably unless it is told otherwise. */
export function requireStorage(_options: StorageOptions, _loss: string): void {}
