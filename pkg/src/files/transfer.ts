/** The requests of one call to the provider's file store. They are repeated during an outage, and end together. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { post } from "../cbqs/page/store/page-request.js";
import { abortable } from "../common/abort.js";
import { invalid, toOptions } from "../common/arguments.js";
import { Backoff, pauseUntilOnline } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { jsonObject } from "../common/http.js";
import { requestedPauseMs } from "../common/retry-after.js";
import { type FileErrorCode, fileError, hasCode } from "./error.js";
import { CHUNK_BYTES, chunkIndexes, chunkSize, type FileId, Manifest, sha256, TAG_BYTES } from "./format.js";

/** Options of every call that reaches the file store. */
export interface FileRequestOptions {
  /** Cancels the call with its reason. */
  signal?: AbortSignal | undefined;
  /**
   * How long the call waits through an outage, in milliseconds. Defaults to 30,000.
   * An outage begins when the client has no connection, or a request fails. A request fails after 20 seconds of silence.
   */
  retryMs?: number;
}

/** How far a transfer is, in bytes of the file. */
export interface FileProgress {
  /** The bytes that the provider has stored, or that were verified. */
  loaded: number;
  /** The size of the file. */
  total: number;
}

/** Options of an upload or a download. */
export interface TransferOptions extends FileRequestOptions {
  /** Called when the transfer starts, and after each chunk of 512 KiB. */
  onProgress?(progress: FileProgress): void;
  /** With false, the cache is neither read nor written. Defaults to true. */
  cache?: boolean;
}

/** Chunks in transit at once. A browser opens six HTTP/1.1 connections to a host. */
export const WINDOW = 3;
const NOTHING = new Uint8Array();
const MAX_JSON_BYTES = 128 << 10;
const TIMEOUT_MS = 20_000;
/** Any request gets this long, however short `retryMs` is. */
const SHORTEST_MS = 1_000;
const TICK_MS = 250;
const RETRIES = { firstMs: 50, longestMs: 2_000 };
/** Uploads that are started again because the provider has lost chunks. */
const MAX_ROUNDS = 3;

/** The body of a 410 for a deleted file (`spec/FILES.md`). */
const DELETED = "the file was deleted";

/** Refusals that a repetition does not change. A provider without files answers 400 or 404, and a proxy 413. */
const REFUSALS: Record<number, FileErrorCode> = {
  400: "client/file-unsupported",
  403: "client/file-denied",
  404: "client/file-unsupported",
  405: "client/file-unsupported",
  409: "client/file-denied",
  410: "client/file-not-found",
  413: "client/file-unsupported",
  501: "client/file-unsupported",
  507: "client/file-quota",
};

/** Where an upload goes. `member` is the uploader of a file that the owner copies. */
export interface Destination {
  lane: string;
  member?: string;
  /** Called once if the lane does not exist. */
  createLane?(signal: AbortSignal): Promise<unknown>;
}

interface Expectations {
  onConflict?: Destination["createLane"];
  mayArrive?: boolean;
  /** The SHA-256 of the request, if it is known. */
  bodyHash?: Uint8Array;
}

export class Transfer {
  readonly signal: AbortSignal;
  readonly #end = new AbortController();
  readonly #retryMs: number;

  constructor(
    readonly remuda: Remuda,
    options: TransferOptions,
  ) {
    if (!remuda?.session) throw invalid("remuda", "the result of `await connect(…)`", remuda);
    const { signal, retryMs = 30_000, onProgress, cache = true } = toOptions(options);
    if (typeof retryMs !== "number" || !(retryMs >= 0)) throw invalid("retryMs", "zero or more", retryMs);
    if (onProgress !== undefined && typeof onProgress !== "function")
      throw invalid("onProgress", "a function", onProgress);
    if (typeof cache !== "boolean") throw invalid("cache", "true or false", cache);
    if (signal && !(signal instanceof AbortSignal)) throw invalid("signal", "an AbortSignal", signal);
    signal?.throwIfAborted();
    this.signal = signal ? AbortSignal.any([signal, this.#end.signal]) : this.#end.signal;
    this.#retryMs = retryMs;
  }

  /** Cancels the open requests. */
  end(reason?: unknown): void {
    this.#end.abort(reason);
  }

  /** Runs `task` for each item, `WINDOW` at a time. After a failure it ends the transfer, and waits for the other tasks. */
  async each<T>(items: T[], task: (item: T) => Promise<unknown>): Promise<void> {
    const queue = items.values();
    const work = async (): Promise<void> => {
      for (const item of queue) {
        if (this.signal.aborted) return;
        await task(item).catch((thrown: unknown) => this.end(thrown));
      }
    };
    await Promise.all(Array.from({ length: WINDOW }, work));
    this.signal.throwIfAborted();
  }

  async json(route: string, body: Uint8Array = NOTHING): Promise<Record<string, unknown>> {
    return parse(await this.request(route, body, MAX_JSON_BYTES));
  }

  /** Repeats a request to the owner during an outage of at most `retryMs`. */
  async askOwner<T>(ask: () => Promise<T>): Promise<T> {
    const { remuda, signal } = this;
    const backoff = new Backoff(RETRIES, remuda);
    const endMs = performance.now() + this.#retryMs;
    for (;;) {
      if (remuda.ended) throw remuda.ended;
      try {
        return await abortable({ signal }, ask);
      } catch (thrown) {
        if (signal.aborted || remuda.ended || !RemudaError.is(thrown)) throw thrown;
        if (thrown.code === "client/access-denied") throw fileError("client/file-denied", thrown.message, thrown);
        if (thrown.remedy !== "retry") throw thrown;
        const atMostMs = Math.ceil(endMs - performance.now());
        if (atMostMs <= 0) throw fileError("client/file-unreachable", thrown.message, thrown);
        await backoff.wait({ signal, atMostMs });
      }
    }
  }

  /** With `mayArrive`, a missing file counts as an outage, unless it was deleted. */
  async manifest(file: FileId, mayArrive = false): Promise<Manifest> {
    const bytes = await this.request(`files/get/${file.hash}`, NOTHING, MAX_JSON_BYTES, { mayArrive });
    const manifest = await Manifest.verify(bytes, file);
    if (!manifest) throw fileError("client/file-corrupt", "its manifest has another hash or size");
    return manifest;
  }

  /** A file of one chunk, verified. Its manifest follows from that chunk, so it takes one request. */
  async onlyChunk({ hash, size }: FileId, mayArrive: boolean): Promise<[Manifest, Uint8Array]> {
    const length = size + TAG_BYTES;
    const chunk = await this.request(`files/get/${hash}/0`, NOTHING, CHUNK_BYTES + TAG_BYTES, { mayArrive });
    const manifest = await Manifest.of(size, [await sha256(chunk)]);
    if (chunk.length !== length || manifest.hash !== hash)
      throw fileError("client/file-corrupt", "chunk 0 has another hash or size");
    return [manifest, chunk];
  }

  /** An encrypted chunk, verified. */
  async chunk(manifest: Manifest, index: number): Promise<Uint8Array> {
    const length = chunkSize(manifest.size, index) + TAG_BYTES;
    const chunk = await this.request(`files/get/${manifest.hash}/${index}`, NOTHING, length);
    if (!(await manifest.lists(index, chunk)))
      throw fileError("client/file-corrupt", `chunk ${index} has another hash`);
    return chunk;
  }

  /** Sends the chunks that the provider lacks, until it reports the file complete. `onStored` gets its stored bytes. */
  async upload(
    manifest: Manifest,
    destination: Destination,
    chunkAt: (index: number) => Promise<Uint8Array>,
    onStored?: (bytes: number) => void,
  ): Promise<void> {
    for (let round = 0; round <= MAX_ROUNDS; round++) {
      const missing = await this.#begin(manifest, destination);
      let stored = missing.reduce((left, index) => left - chunkSize(manifest.size, index), manifest.size);
      if (round === 0 || missing.length > 0) onStored?.(stored);
      if (missing.length === 0) return;
      let isLost = false;
      await this.each(missing, async (index) => {
        if (isLost) return;
        const chunk = await chunkAt(index);
        try {
          await this.request(`files/put/${manifest.hash}/${index}`, chunk, 0, { bodyHash: manifest.hashAt(index) });
        } catch (thrown) {
          // The upload has expired, or the provider was restored from a backup.
          isLost = hasCode(thrown, "client/file-not-found");
          if (isLost) return;
          throw thrown;
        }
        stored += chunkSize(manifest.size, index);
        onStored?.(stored);
      });
      // A restored provider may have lost earlier chunks, unless there are none.
      if (!isLost && manifest.size <= CHUNK_BYTES) return;
    }
    throw fileError("client/file-unreachable", "it keeps losing the uploaded chunks");
  }

  async #begin({ bytes, size }: Manifest, { lane, member, createLane }: Destination): Promise<number[]> {
    const route = `files/begin/${lane}${member ? `/${member}` : ""}`;
    const { missing } = parse(await this.request(route, bytes, MAX_JSON_BYTES, { onConflict: createLane }));
    if (!Array.isArray(missing)) throw fileError("client/file-unreachable", "its answer lists no chunks");
    return chunkIndexes(size).filter((index) => missing.includes(index));
  }

  /** Ends after `retryMs` without a connection, also if the request waits for the client's grant and has not failed. */
  async request(route: string, body: Uint8Array, maxBytes: number, expected: Expectations = {}): Promise<Uint8Array> {
    const { remuda } = this;
    const outage = new AbortController();
    const signal = AbortSignal.any([this.signal, outage.signal]);
    // The first failure often names a cause that the time limit hides in later ones.
    const causes = new Set<string>();
    let [downMs, isDown] = [0, false];
    const timer = setInterval(() => {
      const [{ connection }, isUnconfirmed] = [remuda.status, remuda.session.hold?.isActive];
      // A client that makes its first attempt to connect has met no outage yet.
      isDown = isUnconfirmed || connection === "waiting" || (isDown && connection !== "open");
      downMs = isDown || connection !== "open" ? downMs + TICK_MS : 0;
      const cause = `the client has no connection to the ${isUnconfirmed ? "access endpoint" : "provider"}`;
      if (remuda.ended) outage.abort(remuda.ended);
      else if (downMs >= Math.max(this.#retryMs, isDown ? SHORTEST_MS : TIMEOUT_MS))
        outage.abort(fileError("client/file-unreachable", [...causes, cause].join("; ")));
    }, TICK_MS);
    try {
      return await abortable({ signal }, () => this.#repeat(route, body, { signal, maxBytes }, expected, causes));
    } finally {
      clearInterval(timer);
    }
  }

  async #repeat(
    route: string,
    body: Uint8Array,
    limits: { signal: AbortSignal; maxBytes: number },
    { onConflict, mayArrive, bodyHash }: Expectations,
    causes: Set<string>,
  ): Promise<Uint8Array> {
    const [{ remuda }, { signal }] = [this, limits];
    const backoff = new Backoff(RETRIES);
    let endMs = 0;
    let timeoutMs = TIMEOUT_MS;
    for (;;) {
      const { status, bytes, headers, cause } = await post(remuda, route, body, { ...limits, timeoutMs, bodyHash });
      if (status === 200) return bytes;
      if (status === 409 && onConflict) {
        await onConflict(signal);
        return this.#repeat(route, body, limits, {}, causes);
      }
      const refusal = REFUSALS[status];
      const isAwaited = mayArrive && refusal === "client/file-not-found" && !cause.endsWith(DELETED);
      if (refusal && !isAwaited) throw fileError(refusal, cause);
      if (endMs === 0) causes.add(cause);
      endMs ||= performance.now() + this.#retryMs;
      const leftMs = endMs - performance.now();
      // After a 401 the client has had the time to renew its grant.
      if (leftMs <= 0)
        throw fileError(
          refusal ?? (status === 401 ? "client/file-denied" : "client/file-unreachable"),
          [...causes.add(cause)].join("; "),
        );
      const delayMs = requestedPauseMs(headers) + backoff.nextMs();
      timeoutMs = Math.max(SHORTEST_MS, Math.min(TIMEOUT_MS, leftMs - delayMs));
      await pauseUntilOnline(Math.min(delayMs, leftMs), { signal }, remuda);
    }
  }
}

function parse(bytes: Uint8Array): Record<string, unknown> {
  const answer = jsonObject(bytes);
  if (!answer) throw fileError("client/file-unreachable", "its answer is not JSON");
  return answer;
}
