/** Requests range pages for an export. Unlike other requests of a page, they have a query string and need a header. */
import type { Remuda } from "../../cbqs/remuda.js";
import { withProof } from "../../cbqs/store/http.js";
import { permissionsOf, readChain, renew } from "../../cbqs/store/page-request.js";
import { RemudaError } from "../../common/error.js";
import { readBounded } from "../../common/http.js";

const MAX_PAGE_BYTES = 16 << 20;
const SILENCE_MS = 20_000;
/** An export waits through an outage of about half a minute. */
const WAITS_MS = [250, 500, 1_000, 2_000, 4_000, 8_000, 15_000];

export interface RangeAnswer {
  status: number;
  bytes: Uint8Array;
  /** The signed claim, in hexadecimal. */
  claim: string | null;
}

export async function readRange(remuda: Remuda, query: Uint8Array, signal?: AbortSignal): Promise<RangeAnswer> {
  let cause = "the client has no `node`";
  for (const waitMs of [0, ...WAITS_MS]) {
    if (waitMs > 0) await remuda.wait(waitMs, signal && { signal });
    for (const node of remuda.session.nodes) {
      const answer = await attempt(remuda, node, query, signal).catch((thrown: unknown) => {
        signal?.throwIfAborted();
        if (remuda.ended) throw remuda.ended;
        cause = `${node}: ${thrown}`;
      });
      if (!answer) continue;
      if (answer.status === 200) return answer;
      cause = `${node}: HTTP ${answer.status}, ${new TextDecoder().decode(answer.bytes.subarray(0, 200))}`;
      if (answer.status === 400 || answer.status === 403) {
        const meaning = "The provider refused the export. Choose only lanes that this user may read.";
        throw new RemudaError({ code: "client/snapshot-refused", remedy: "fix-request", meaning, details: cause });
      }
      if (answer.status !== 401) continue;
      readChain(remuda);
      renew(remuda);
    }
  }
  throw RemudaError.client("client/snapshot-store", cause);
}

async function attempt(remuda: Remuda, node: string, query: Uint8Array, given?: AbortSignal): Promise<RangeAnswer> {
  const silence = new AbortController();
  const signal = AbortSignal.any([silence.signal, ...(given ? [given] : [])]);
  let timer: ReturnType<typeof setTimeout> | undefined;
  const wait = (): void => {
    clearTimeout(timer);
    timer = setTimeout(() => silence.abort(new Error("no answer in time")), SILENCE_MS);
  };
  wait();
  try {
    const path = `/snapshots/${remuda.session.streamId}/range`;
    const prover = {
      grant: async () => (await permissionsOf(remuda, signal)).grant,
      sign: (digest: Uint8Array) => remuda.session.sign(digest),
      nowMs: () => Date.now() + remuda.status.clockOffsetMs,
    };
    const [url, body] = [`${node.replace(/\/+$/, "")}${path}?predecessors`, await withProof(prover, path, query)];
    const response = await fetch(url, { method: "POST", body, credentials: "omit", redirect: "manual", signal });
    const bytes = await readBounded(response, MAX_PAGE_BYTES, wait);
    if (!bytes) throw new Error("the answer is too long");
    return { status: response.status, bytes, claim: response.headers.get("remuda-claim") };
  } finally {
    clearTimeout(timer);
  }
}
