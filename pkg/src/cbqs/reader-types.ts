/** The reader in the worker (`crate/remuda/src/reader/`). Its item numbers are those of the store. */
import type { PackedPage } from "./item-page.js";

/** The items that a reader gives. */
export interface ReadPlan {
  /** It starts with this many of the latest stored records. */
  last?: number | undefined;
  /** It starts after this position. */
  position?: string | undefined;
  /** A position, `"now"` or `"nothing"`. */
  through?: string | undefined;
  waitsForKeys?: boolean;
  waitsForAuthors?: boolean;
  /** Whether positions need the stream's predecessors. The worker then asks the page for them. */
  isSuccessor?: boolean;
}

export interface ReadRequest extends ReadPlan {
  /** That of the step before. */
  cursor?: Uint8Array | undefined;
  /** The reader's start, unless it has one or must search it. */
  after?: bigint | undefined;
  wasConnected?: boolean;
}

/** When the next step can give more. `Next` in Rust explains each. */
export type Next = "now" | "drained" | "blocked" | "retry" | "from-start" | "end";

export interface Step {
  page: PackedPage;
  next: Next;
  cursor: Uint8Array;
  /** The number before the latest records, once the reader has found them. */
  start: bigint | null;
  /** The records that the stored latest ones lack. */
  shortfall: number;
}

/** A stream of a tenant. */
export interface LineageStream {
  id: string;
  /** The digits that start the positions of its own records. */
  prefix: string;
  /** Where its records are in its successor. Each run has five numbers. */
  runs: Float64Array | undefined;
}
