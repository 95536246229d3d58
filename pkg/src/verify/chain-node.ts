/** Reads a stream's record from a chain node. */
import { abortable } from "../common/abort.js";
import { chunks } from "./audit-core.js";
import { described, type Verifier } from "./audit-glue.js";
import { concat, unhex } from "./bytes.js";

/** Returns the canonical `BrokerStateV1` at a block, or the latest for a null block. Returns null if that block is not served. */
export type NodeReader = (query: {
  streamId: string;
  block: string | null;
  signal: AbortSignal;
}) => Promise<Uint8Array | null>;

export type ChainNode = string | URL | NodeReader;

export interface StreamName {
  context: string;
  stream: string;
}

/** The optional fields are absent where the chain has no such stream. */
export interface ChainRead {
  height: string;
  block: string;
  /** The hash of the stream's record. */
  record?: string;
  providerKey?: string;
  isFast?: boolean;
  isEncrypted?: boolean;
}

const TIMEOUT_MS = 15_000;
/** Well above the largest legal read. */
const MAX_READ_BYTES = 1 << 16;

/** Only the origin is shown, because a node's path often holds an API key. */
export const nodeName = (node: ChainNode): string =>
  typeof node === "function" ? "your chain reader" : `node ${new URL(node).origin}`;

export async function readNode(
  node: ChainNode,
  streamId: string,
  block: string | null,
  aborted?: AbortSignal,
): Promise<Uint8Array | null> {
  // Node 20 can collect an `AbortSignal.timeout` that only `AbortSignal.any` refers to.
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(new Error(`no answer within ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
  const signal = aborted ? AbortSignal.any([timeout.signal, aborted]) : timeout.signal;
  try {
    return await abortable({ signal }, () =>
      typeof node === "function" ? node({ streamId, block, signal }) : fetchRead(node, streamId, block, signal),
    );
  } finally {
    clearTimeout(timer);
  }
}

async function fetchRead(
  node: string | URL,
  streamId: string,
  block: string | null,
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  const url = new URL(node);
  url.pathname = `${url.pathname.replace(/\/+$/, "")}/cbqs/broker-state`;
  url.searchParams.set("stream", streamId);
  if (block) url.searchParams.set("block", block);
  const { ok, status, body } = await fetch(url, { signal, redirect: "error", cache: "no-store" });
  if (!ok || !body) {
    await body?.cancel();
    if (status === 404 || status === 410) return null;
    throw new Error(`HTTP ${status}`);
  }
  let read = concat([]);
  for await (const chunk of chunks(body, signal)) {
    read = concat([read, chunk]);
    if (read.length > MAX_READ_BYTES) throw new Error("the answer is too large for a chain read");
  }
  return read;
}

export const describeRead = (verifier: Verifier, read: Uint8Array, { context, stream }: StreamName): ChainRead =>
  described(verifier.describeChainRead(read, unhex(context), unhex(stream)), "in a chain read");
