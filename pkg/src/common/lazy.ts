/** WebAssembly that is loaded at its first use or when the page connects, and its errors typed. */
import type { Abortable } from "./abort.js";
import { abortable } from "./abort.js";
import { CommonError } from "./common-error.js";

export type Use<Module> = <T>(task: (module: Module) => T | Promise<T>, options?: Abortable) => Promise<T>;

const loaders = new Set<() => Promise<unknown>>();

/** A start waits this long for code that it does not run itself. A slower download continues in the background. */
export const PRELOAD_MS = 5_000;

/** Loads the modules of every entry point that the page has imported. A call that needs a failed one tries again, and reports the cause. */
export async function loadImportedModules(): Promise<void> {
  await Promise.allSettled(Array.from(loaders, (load) => load()));
}

/** A way to use what `load` loads. `typed` makes errors of whatever is thrown. */
export function lazily<Module>(load: () => Promise<Module>, typed: (thrown: unknown) => CommonError = CommonError.from): Use<Module> {
  let loading: Promise<Module> | undefined;
  const loadOnce = (): Promise<Module> =>
    // What did not load is tried again by the next call.
    (loading ??= load().catch((thrown: unknown) => {
      loading = undefined;
      throw thrown;
    }));
  loaders.add(loadOnce);
  return (task, options = {}) =>
    abortable(options, async () => {
      try {
        return await task(await loadOnce());
      } catch (thrown) {
        throw typed(thrown);
      }
    });
}
