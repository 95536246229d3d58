/** The application's own way to read the chain. */
import { jsonObject } from "../../common/http.js";
import { callReader, readerBytes } from "../../common/reader.js";

/** A broker state is a few kilobytes. */
export const MAX_BROKER_STATE_BYTES = 256 * 1024;

/** The stream and block that a `ChainReader` is asked to read. */
export interface ChainQuery {
  streamId: string;
  /** The finalized block to read at, or null for the latest. */
  block: { height: bigint; hash: string } | null;
}

/** Returns the canonical `BrokerStateV1`, or null if the node has pruned the block. A call that throws is retried. An error with the `code` "stream-deleted" halts the client. */
export type ChainReader = (query: ChainQuery & { signal: AbortSignal }) => Promise<Uint8Array | ArrayBuffer | null>;

/** Returns no bytes for a pruned block. */
export function readBrokerState(read: ChainReader, query: ChainQuery): Promise<Uint8Array> {
  return callReader("readChain", async (signal) => {
    const bytes = await read({ ...query, signal });
    if (bytes === null) return new Uint8Array();
    const state = readerBytes(bytes, MAX_BROKER_STATE_BYTES);
    // A reader may pass on the body of a node's refusal.
    const refusal = jsonObject(state);
    if (refusal) throw new Error(`the node answered ${JSON.stringify(refusal).slice(0, 300)}`);
    return state;
  });
}
