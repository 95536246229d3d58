/** What a caller may give up. */
export interface Abortable {
  /** Ends the wait with its reason: what was asked for may be done nevertheless. */
  signal?: AbortSignal | undefined;
}

/** What `begin` gives, unless its caller gives up first: then the reason. */
export async function abortable<T>({ signal }: Abortable, begin: () => T | Promise<T>): Promise<T> {
  signal?.throwIfAborted();
  if (!signal) return begin();
  let abort!: () => void;
  const aborted = new Promise<never>((_, reject) => signal.addEventListener("abort", (abort = () => reject(signal.reason))));
  try {
    return await Promise.race([begin(), aborted]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}
