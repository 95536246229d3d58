/** What every source beside the streams shares. Every u64 is a `bigint`, every id lower-case hex, every time in milliseconds. */
import type { Failure } from "../common/failure.js";
import type { StoragePath } from "../common/profile.js";

/** Where the items of a source are kept. */
export interface StorageOptions {
  /** The IndexedDB database; the same as a client's, or its own. Default `remuda`. */
  database?: string;
  /** Whose data this is: `signOut(user)` removes it. In a browser, it defaults to the subject of the `authorization` token, and `signOut()` removes it. A BPS publisher ignores it. */
  user?: string;
  /** `memory` stores nothing. A browser defaults to `durable`. Node defaults to `memory`, and takes `{ path }`. There, MLS and a BPS publisher have no default. */
  storage?: "durable" | "memory" | StoragePath;
}

/** Where a source is dialled. */
export interface DialOptions {
  endpoint: string | URL;
  /** Allows `http:` and `ws:` on loopback, for development. */
  allowLoopback?: boolean;
  /** Ends the opening with its reason. */
  signal?: AbortSignal;
}

/** What every status says. */
export interface CommonStatus {
  state: string;
  storage: "ready" | "evicted" | "memory";
  /** Why nothing more comes by itself; null otherwise. */
  failure: Failure | null;
}

/** Where a source durably stands. */
export interface SourceStanding {
  /** The last item stored; 0 when there is none. */
  lastItem: bigint;
}

/** Where an iterator over a feed or BPS subscriber starts among the stored items, and the signal that ends it. */
export interface ItemsOptions {
  /** Hand out items after this one. Default 0: everything that is stored, then what comes. */
  after?: bigint | number;
  /** Ends the iterator with its reason. */
  signal?: AbortSignal;
}

/** What the judgement over a file of evidence came to. */
export interface Judgement {
  /** Whether the author signed both, and they exclude each other. */
  contradicts: boolean;
  /** Of the rule that the two, or one of them, break; null where there is none. */
  code: string | null;
}

export type { PruneOptions, Usage } from "./retention.js";
