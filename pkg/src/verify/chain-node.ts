/** Reads a stream's record from a chain node. */

import { type ChainReader, MAX_BROKER_STATE_BYTES } from "../cbqs/chain-reader.js";
import { abortable } from "../common/abort.js";
import { hexToBytes } from "../common/hex.js";
import { readBounded } from "../common/http.js";
import { described, type Verifier } from "./audit-glue.js";

/** A source of a stream's chain record: the base URL of a chain node, or a function that reads the chain. */
export type ChainNode = string | URL | ChainReader;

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

/** Only the origin is shown, because a node's path often holds an API key. */
export const nodeName = (node: ChainNode): string =>
  typeof node === "function" ? "your chain reader" : `node ${new URL(node).origin}`;

export async function readNode(
  node: ChainNode,
  streamId: string,
  at: ChainRead | null,
  aborted?: AbortSignal,
): Promise<Uint8Array | null> {
  // Node 20 can collect an `AbortSignal.timeout` that only `AbortSignal.any` refers to.
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(new Error(`no answer within ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
  const signal = aborted ? AbortSignal.any([timeout.signal, aborted]) : timeout.signal;
  try {
    const block = at && { height: BigInt(at.height), hash: at.block };
    const read = await abortable({ signal }, () =>
      typeof node === "function"
        ? node({ streamId, block, signal })
        : fetchRead(node, streamId, block?.hash ?? null, signal),
    );
    return read?.byteLength ? new Uint8Array(read) : null;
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
  const response = await fetch(url, { signal, redirect: "error", cache: "no-store" });
  const read = await readBounded(response, MAX_BROKER_STATE_BYTES);
  if (response.status === 404 || response.status === 410) return null;
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  if (!read) throw new Error("the answer is too large for a chain read");
  return read;
}

export const describeRead = (verifier: Verifier, read: Uint8Array, { context, stream }: StreamName): ChainRead =>
  described(verifier.describeChainRead(read, hexToBytes(context), hexToBytes(stream)), "in a chain read");
