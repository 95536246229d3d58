import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import type { Remuda } from "./remuda.js";

/** Loads earlier records. Like an iterator, it waits through an outage. */
export async function patiently<T>(remuda: Remuda, load: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  const backoff = new Backoff({ firstMs: 1_000, longestMs: 2_000 }, remuda);
  for (; ; await backoff.wait({ signal })) {
    try {
      return await load();
    } catch (thrown) {
      if (remuda.ended || (thrown as RemudaError | null)?.remedy !== "retry") throw thrown;
      remuda.report(thrown);
    }
  }
}

export function offlineError(): RemudaError {
  const meaning = "This needs records that the device has not stored. Try again once the client is connected.";
  return new RemudaError({ code: "client/no-session", remedy: "retry", meaning });
}
