/** Pruning limits and usage, the same for every protocol. */
import type { Abortable } from "../common/abort.js";
import { toU64 } from "../common/arguments.js";

/** Give at least one limit. The oldest items are deleted until all limits hold. */
export interface PruneOptions extends Abortable {
  /** Deletes the items numbered up to this one. */
  through?: bigint | number;
  /** Deletes the leading items whose own timestamp is older than this. */
  olderThanMs?: number;
  /** Retains at most this many bytes of items. */
  maxBytes?: number;
}

/** The number and size in bytes of the items in local storage. */
export interface Usage {
  items: number;
  /** Encoded size. The browser adds its own overhead. */
  bytes: number;
}

/** The limits as the WebAssembly takes them. */
export function retention({ through, olderThanMs, maxBytes }: PruneOptions = {}): object {
  const beforeMs =
    olderThanMs === undefined ? undefined : Math.max(0, Date.now() - Number(toU64(olderThanMs, "olderThanMs")));
  return { through, beforeMs, maxBytes };
}
