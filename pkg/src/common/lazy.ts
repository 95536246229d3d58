/** WebAssembly that is loaded at its first use, and its errors typed. */
import type { Abortable } from "./abort.js";
import { abortable } from "./abort.js";
import { CommonError } from "./common-error.js";

export type Use<Module> = <T>(task: (module: Module) => T | Promise<T>, options?: Abortable) => Promise<T>;

/** A way to use what `load` loads. `typed` makes errors of whatever is thrown. */
export function lazily<Module>(load: () => Promise<Module>, typed: (thrown: unknown) => CommonError = CommonError.from): Use<Module> {
  let loading: Promise<Module> | undefined;
  return (task, options = {}) =>
    abortable(options, async () => {
      try {
        // What did not load is tried again by the next call.
        loading ??= load().catch((thrown: unknown) => {
          loading = undefined;
          throw thrown;
        });
        return await task(await loading);
      } catch (thrown) {
        throw typed(thrown);
      }
    });
}
