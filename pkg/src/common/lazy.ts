/** WebAssembly that is loaded at its first use or when the page connects, and its errors typed. */
import type { Abortable } from "./abort.js";
import { abortable } from "./abort.js";
import { CommonError } from "./common-error.js";
import { endsWithin } from "./scheduling.js";

export type Use<Module> = <T>(task: (module: Module) => T | Promise<T>, options?: Abortable) => Promise<T>;

const loaders = new Set<() => Promise<unknown>>();

/** A start waits this long for code that it does not run itself. A slower download continues in the background. */
export const PRELOAD_MS = 5_000;

/** Loads the modules of every entry point that the page has imported. A call that needs a failed one tries again, and reports the cause. */
export async function loadImportedModules(): Promise<void> {
  await Promise.allSettled(Array.from(loaders, (load) => load()));
}

/** An open feed, broadcast or topic needs no further download, for instance to make evidence. */
export function loadBeforeOpening(options: Abortable | undefined): Promise<unknown> {
  return abortable({ signal: options?.signal }, () => endsWithin(loadImportedModules(), PRELOAD_MS));
}

/** Adds `load` to the work of {@link loadImportedModules}. The result calls it until it has succeeded once. */
export function preloaded<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loading: Promise<Module> | undefined;
  const loadOnce = (): Promise<Module> =>
    (loading ??= load().catch((thrown: unknown) => {
      loading = undefined;
      throw thrown;
    }));
  loaders.add(loadOnce);
  return loadOnce;
}

/** A way to use what `load` loads. `typed` makes errors of whatever is thrown. */
export function lazily<Module>(load: () => Promise<Module>, typed: (thrown: unknown) => CommonError = CommonError.from): Use<Module> {
  const loadOnce = preloaded(load);
  return (task, options = {}) =>
    abortable(options, async () => {
      try {
        return await task(await loadOnce());
      } catch (thrown) {
        throw typed(thrown);
      }
    });
}
