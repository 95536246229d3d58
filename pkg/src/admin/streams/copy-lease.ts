/** Lets one migration or recovery of a stream run at a time. Two copies into one stream would write records twice. */

import { adminError } from "../base/error.js";
import { randomHex } from "../base/keys.js";
import type { CopyOptions } from "../records/copy-progress.js";
import { deletedStream } from "../state/standing.js";
import type { StateFile, StreamState } from "../state/state.js";

const RENEW_MS = 1_000;
/** A lease ends when a waiting call has seen no renewal for this long. No two clocks are compared. */
const EXPIRY_MS = 10_000;
const POLL_MS = 100;

/** The leases that this process could not release. Its next call need not wait for them. */
const endedLeases = new Set<string>();

/**
 * Runs `task` once no other call copies the stream. Its signal also aborts when the lease is lost.
 * The lease is in the state and not a `lock`, which a store may lack or share between its keys.
 */
export async function withCopyLease<T>(
  file: StateFile,
  options: CopyOptions,
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const holder = randomHex(8);
  const stop = new AbortController();
  const abort = (): void => stop.abort(options.signal?.reason);
  const renew = (state: StreamState): void => {
    if (state.life.phase === "deleted") stop.abort(deletedStream());
    if (state.copyLease?.holder === holder) state.copyLease.renewals += 1;
    else stop.abort(adminError("admin/migrating", "this call paused for too long, and another has taken over"));
  };
  let timer: ReturnType<typeof setInterval> | undefined;
  options.signal?.addEventListener("abort", abort);
  try {
    await acquire(file, holder, options);
    timer = setInterval(() => file.change(renew).catch((thrown: unknown) => stop.abort(thrown)), RENEW_MS);
    return await task(stop.signal);
  } finally {
    clearInterval(timer);
    options.signal?.removeEventListener("abort", abort);
    // A lease that cannot be released expires, and the task's outcome stands.
    const [release] = await Promise.allSettled([
      file.change((state) => {
        if (state.copyLease?.holder === holder) delete state.copyLease;
      }),
    ]);
    if (release.status === "rejected") endedLeases.add(holder);
  }
}

async function acquire(file: StateFile, holder: string, { signal, onProgress }: CopyOptions): Promise<void> {
  let seen: { lease: string; atMs: number } | undefined;
  for (;;) {
    signal?.throwIfAborted();
    const lease = await file.change((state) => {
      const held = state.copyLease && !endedLeases.has(state.copyLease.holder) ? state.copyLease : null;
      const text = JSON.stringify(held);
      if (held && (text !== seen?.lease || performance.now() - seen.atMs < EXPIRY_MS)) return text;
      state.copyLease = { holder, renewals: 0 };
      return null;
    });
    if (lease === null) return;
    if (!seen)
      onProgress?.({
        step: "copy",
        count: 0,
        bytes: 0,
        obstacle: "admin/migrating: Another call is copying the stream.",
      });
    if (lease !== seen?.lease) seen = { lease, atMs: performance.now() };
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
