/** Reads a stream's record from a chain node. */

import { type ChainReader, MAX_BROKER_STATE_BYTES } from "../cbqs/page/chain-reader.js";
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
/** The number of the chain that each Remuda provider keeps for itself. */
const LOCAL_CHAIN_ID = "39039";

/** Only the origin is shown, because a node's path often holds an API key. */
export const nodeName = (node: ChainNode): string =>
  typeof node === "function" ? "your chain reader" : `node ${new URL(node).origin}`;

async function inTime<T>(
  aborted: AbortSignal | undefined,
  ask: (signal: AbortSignal) => T | PromiseLike<T>,
): Promise<T> {
  // Node 20 can collect an `AbortSignal.timeout` that only `AbortSignal.any` refers to.
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(new Error(`no answer within ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
  const signal = aborted ? AbortSignal.any([timeout.signal, aborted]) : timeout.signal;
  try {
    return await abortable({ signal }, async () => ask(signal));
  } finally {
    clearTimeout(timer);
  }
}

export async function readNode(
  node: ChainNode,
  streamId: string,
  at: ChainRead | null,
  aborted?: AbortSignal,
): Promise<Uint8Array | null> {
  const block = at && { height: BigInt(at.height), hash: at.block };
  const read = await inTime(aborted, async (signal) =>
    typeof node === "function"
      ? node({ streamId, block, signal })
      : fetchRead(node, streamId, block?.hash ?? null, signal),
  );
  return read?.byteLength ? new Uint8Array(read) : null;
}

/**
 * Whether a node is a self-hosted provider, whose chain is its own word. Only that program guards `/registry` with a
 * token. The demo provider stands in for a chain node.
 */
export async function isSelfHosted(node: ChainNode, chainId: string, aborted?: AbortSignal): Promise<boolean> {
  if (typeof node === "function" || chainId !== LOCAL_CHAIN_ID) return false;
  return inTime(aborted, async (signal) => {
    const response = await fetch(route(node, "registry"), { signal, redirect: "manual", cache: "no-store" });
    await response.body?.cancel();
    return response.status === 401;
  });
}

function route(node: string | URL, path: string): URL {
  const url = new URL(node);
  url.pathname = `${url.pathname.replace(/\/+$/, "")}/${path}`;
  return url;
}

async function fetchRead(
  node: string | URL,
  streamId: string,
  block: string | null,
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  const url = route(node, "cbqs/broker-state");
  url.searchParams.set("stream", streamId);
  if (block) url.searchParams.set("block", block);
  const response = await fetch(url, { signal, redirect: "manual", cache: "no-store" });
  const read = await readBounded(response, MAX_BROKER_STATE_BYTES);
  if (response.status === 404 || response.status === 410) return null;
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  if (!read) throw new Error("the answer is too large for a chain read");
  return read;
}

export const describeRead = (verifier: Verifier, read: Uint8Array, { context, stream }: StreamName): ChainRead =>
  described(verifier.describeChainRead(read, hexToBytes(context), hexToBytes(stream)), "in a chain read");
