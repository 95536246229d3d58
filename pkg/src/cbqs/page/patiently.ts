import { Backoff } from "../../common/backoff.js";
import type { RemudaError } from "../../common/error.js";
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
