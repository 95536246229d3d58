/** An audit file from any source, in chunks. */
import { isUint8Array } from "../common/binary-types.js";
import { CommonError } from "../common/common-error.js";

/** Bytes at a time: large enough to cost nothing, small enough to stop soon. */
const CHUNK_BYTES = 1 << 20;
/** How long a page may be kept from its own work. */
const MAX_BUSY_MS = 40;

/** Gives the page its turn whenever it has waited for long enough. */
export function breather(): () => Promise<void> {
  let freeSince = performance.now();
  return async () => {
    if (performance.now() - freeSince <= MAX_BUSY_MS) return;
    await new Promise((resolve) => setTimeout(resolve));
    freeSince = performance.now();
  };
}

/** What an audit file can come from. None but a `Uint8Array` is ever whole in memory. */
export type AuditSource = Uint8Array | Blob | ReadableStream<Uint8Array>;

/** What takes a file in pieces. */
export interface Sink {
  push(chunk: Uint8Array): void;
  /** Ends it and frees it. */
  finish(): string;
  free(): void;
}

/** Pushes all of `source` into `sink`, and gives what it finishes with. `pushed` is told after each chunk how long the file is. */
export async function consume(sink: Sink, source: AuditSource, signal: AbortSignal | undefined, pushed: (totalBytes: bigint | null) => void): Promise<string> {
  const totalBytes = sizeOf(source);
  const breathe = breather();
  let isOver = false;
  try {
    for await (const chunk of chunks(source, signal)) {
      sink.push(chunk);
      pushed(totalBytes);
      await breathe();
      signal?.throwIfAborted();
    }
    isOver = true;
    return sink.finish();
  } catch (thrown) {
    // An instance that trapped can free nothing.
    isOver ||= thrown instanceof WebAssembly.RuntimeError;
    throw thrown;
  } finally {
    if (!isOver) sink.free();
  }
}

export function sizeOf(source: AuditSource): bigint | null {
  if (isUint8Array(source)) return BigInt(source.length);
  return source instanceof Blob ? BigInt(source.size) : null;
}

export async function* chunks(source: AuditSource, signal: AbortSignal | undefined): AsyncGenerator<Uint8Array, void, void> {
  signal?.throwIfAborted();
  if (isUint8Array(source)) {
    yield* pieces(source);
  } else if (source instanceof Blob) {
    for (let at = 0; at < source.size; at += CHUNK_BYTES) {
      yield new Uint8Array(await source.slice(at, at + CHUNK_BYTES).arrayBuffer());
    }
  } else if (typeof source?.getReader === "function") {
    yield* streamed(source, signal);
  } else {
    throw CommonError.client("client/invalid-argument", "an audit file must be a Uint8Array, a Blob or a ReadableStream of bytes");
  }
}

function* pieces(bytes: Uint8Array): Generator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) yield bytes.subarray(at, at + CHUNK_BYTES);
}

async function* streamed(stream: ReadableStream<Uint8Array>, signal: AbortSignal | undefined): AsyncGenerator<Uint8Array, void, void> {
  const reader = stream.getReader();
  let done = false;
  // Cancelling ends a read that waits.
  const abort = () => void reader.cancel(signal?.reason).catch(() => undefined);
  signal?.addEventListener("abort", abort, { once: true });
  try {
    while (!done) {
      const read = await reader.read();
      signal?.throwIfAborted();
      done = read.done;
      if (read.value === undefined) continue;
      if (!isUint8Array(read.value)) {
        throw CommonError.client("client/invalid-argument", "the stream's chunks must be Uint8Arrays");
      }
      yield* pieces(read.value);
    }
  } finally {
    signal?.removeEventListener("abort", abort);
    if (!done) await reader.cancel().catch(() => undefined);
    reader.releaseLock();
  }
}
