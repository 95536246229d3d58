/** A browser has no environment and no key file, so an owner there passes every option. */
import type { StateOfKeys } from "../../admin/provider/platform.js";
import type { OwnerOptions } from "../../admin/streams/open.js";

export function withOwnerDefaults<T extends Partial<OwnerOptions>>(options: T): T & OwnerOptions {
  return options as T & OwnerOptions;
}

/** A browser has no project whose copy could lack the state. */
export function requireState(_options: StateOfKeys): void {}

export function recordState(_options: StateOfKeys): void {}
