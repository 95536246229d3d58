/** The application's own way to query a Watchtower actor. Answers are verified exactly as those of the HTTP routes. */
import { callReader, readerBytes } from "../common/reader.js";
import type { FeedOptions } from "./types.js";

/** `MAX_ANSWER_BYTES` of the Rust crate: twice 500 payloads of 16 KiB. */
const MAX_ANSWER_BYTES = 2 * 500 * 16_384;

/** `body` holds the same arguments as deterministic CBOR. */
export type FeedQuery = (
  | { method: "get_since"; cursor: bigint }
  | { method: "get_key_history"; fromSigningKeyId: bigint }
) & {
  limit: number;
  body: Uint8Array<ArrayBuffer>;
};

interface FeedAnswer {
  /** The actor's answer as deterministic CBOR. */
  body: Uint8Array | ArrayBuffer;
  /** True for an error of the actor, such as `CURSOR_TOO_OLD`. */
  isError?: boolean;
}

/** A call that throws is retried. */
export type FeedReader = (query: FeedQuery & { signal: AbortSignal }) => Promise<FeedAnswer>;

/** Options of `openFeed` for an application that fetches the feed itself. `read` replaces `endpoint`. */
export type CustomFeedOptions = Omit<FeedOptions, "endpoint"> & { read: FeedReader };

export function readFeed(read: FeedReader, query: FeedQuery): Promise<FeedAnswer> {
  return callReader("read", async (signal) => {
    const { body, isError = false } = await read({ ...query, signal });
    return { body: readerBytes(body, MAX_ANSWER_BYTES), isError };
  });
}
