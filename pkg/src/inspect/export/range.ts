/** Requests range pages, snapshots and archived batches for an export. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { post } from "../../cbqs/page/store/page-request.js";
import { MAX_SNAPSHOT_BYTES, REFUSED } from "../../cbqs/store/http.js";
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { requestedPauseMs } from "../../common/retry-after.js";

/** The largest snapshot, with its grant and its manifest. */
const MAX_PAGE_BYTES = MAX_SNAPSHOT_BYTES + (16 << 20);
/** An export waits through an outage of at least this long, and makes at least this many attempts. */
const OUTAGE_MS = 30_000;
const MIN_ATTEMPTS = 8;

export interface Page {
  bytes: Uint8Array;
  /** The signed claim, in hexadecimal. */
  claim: string | null;
}

export async function readPage(remuda: Remuda, route: string, query: Uint8Array, signal?: AbortSignal): Promise<Page> {
  const backoff = new Backoff({ firstMs: 250, longestMs: 15_000 }, remuda);
  const limits = { signal, maxBytes: MAX_PAGE_BYTES };
  const endMs = performance.now() + OUTAGE_MS;
  for (let attempt = 1; ; attempt++) {
    const { status, bytes, headers, cause } = await post(remuda, route, query, limits);
    if (status === 200) return { bytes, claim: headers?.get("remuda-claim") ?? null };
    if (REFUSED.includes(status)) {
      const fix = status === 413 ? "" : " Choose only lanes that this user may read.";
      const meaning = `The provider refused the export.${fix}`;
      throw new RemudaError({ code: "client/snapshot-refused", remedy: "fix-request", meaning, details: cause });
    }
    if (attempt >= MIN_ATTEMPTS && performance.now() > endMs) throw RemudaError.client("client/snapshot-store", cause);
    await backoff.wait({ signal, retryAfterMs: requestedPauseMs(headers) });
  }
}
