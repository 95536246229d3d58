/** A browser has no environment and no key file, so an owner there passes every option. */
import type { OwnerOptions } from "../../admin/streams/open.js";

export function withOwnerDefaults<T extends Partial<OwnerOptions>>(options: T): T & OwnerOptions {
  return options as T & OwnerOptions;
}
