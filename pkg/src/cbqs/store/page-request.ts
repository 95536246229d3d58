/** Signed requests from the page under a client's grant. They can be cancelled, and add nothing to the worker. */

import { RemudaError } from "../../common/error.js";
import { isInterruption } from "../../common/failure.js";
import { readBounded } from "../../common/http.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";
import { withProof } from "./http.js";
import type { Permissions } from "./types.js";

const START_WAITS_MS = [20, 50, 100, 200, 400, 800, 1_600];
/** The rate of one request among three on a link of 24 kbit/s. */
const SLOWEST_BYTES_PER_MS = 1;
const RENEWAL_PAUSE_MS = 3_000;
/** Statuses that one node's failure explains, so that the next node is tried. */
const NODE_FAILED = /^(404|429|50[0-4])$/;

export interface RequestLimits {
  signal: AbortSignal | undefined;
  /** The longest answer. */
  maxBytes: number;
  /** The longest silence. An answer that keeps arriving never times out. */
  timeoutMs: number;
}

export interface Answer {
  /** Zero if no usable answer came. */
  status: number;
  bytes: Uint8Array;
  /** Describes a failure. */
  cause: string;
}

/** The open requests of each client. They end with it. */
const open = new WeakMap<Remuda, Set<AbortController>>();
const renewableAtMs = new WeakMap<Remuda, number>();

/** The leader's grant. It waits about three seconds for a client that is starting or whose grant has run out. */
export async function permissionsOf(remuda: Remuda, signal?: AbortSignal): Promise<Permissions> {
  const port: Port<"permissions" | "wait"> = remuda.port;
  for (const waitsMs = [...START_WAITS_MS]; ; ) {
    try {
      return await port.call("permissions", [], signal);
    } catch (thrown) {
      const waitMs = waitsMs.shift();
      if (waitMs === undefined || !isInterruption(RemudaError.from(thrown))) throw thrown;
      await port.call("wait", [waitMs], signal);
    }
  }
}

/** Makes the client read the chain, by which it learns the provider's time and a new key generation. */
export function readChain(remuda: Remuda): void {
  const port: Port<"readChain"> = remuda.port;
  port.call("readChain", []).catch((thrown: unknown) => {
    if (!remuda.ended && !isInterruption(RemudaError.from(thrown))) remuda.report(thrown);
  });
}

/** Fetches a new grant and new data keys in the background, unless that was just done. */
export function renew(remuda: Remuda): void {
  if (!remuda.session.renewsGrant || performance.now() < (renewableAtMs.get(remuda) ?? 0)) return;
  renewableAtMs.set(remuda, Number.POSITIVE_INFINITY);
  remuda
    .renew()
    .catch((thrown: unknown) => remuda.ended || remuda.report(thrown))
    .finally(() => renewableAtMs.set(remuda, performance.now() + RENEWAL_PAUSE_MS));
}

/** Posts to a route under `/snapshots/STREAM`. Throws only the reason of `signal`, or the error that ended the client. */
export async function post(remuda: Remuda, route: string, body: Uint8Array, limits: RequestLimits): Promise<Answer> {
  let answer = unanswered("the client has no `node`");
  for (const node of remuda.session.nodes) {
    answer = await attempt(remuda, node.replace(/\/+$/, ""), route, body, limits);
    if (answer.status === 401) {
      readChain(remuda);
      // A client without a subscription does not notice a revocation by itself.
      renew(remuda);
    }
    if (answer.status !== 0 && !NODE_FAILED.test(String(answer.status))) break;
  }
  return answer;
}

async function attempt(
  remuda: Remuda,
  node: string,
  route: string,
  body: Uint8Array,
  { signal, maxBytes, timeoutMs }: RequestLimits,
): Promise<Answer> {
  const check = (): void => {
    signal?.throwIfAborted();
    const ended = remuda.ended;
    if (ended) throw ended;
  };
  check();
  const [end, requests] = [new AbortController(), requestsOf(remuda)];
  const abort = (): void => end.abort(new Error(`no answer in ${Math.round(timeoutMs / 1_000)} s`));
  // `fetch` shows no progress of an upload. While the client's connection is open, the link is slow rather than dead.
  let uploadMs = body.length / SLOWEST_BYTES_PER_MS;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const wait = (): void => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      uploadMs -= timeoutMs;
      if (uploadMs > 0 && remuda.status.connection === "open") wait();
      else abort();
    }, timeoutMs);
  };
  wait();
  signal?.addEventListener("abort", abort);
  requests.add(end);
  try {
    const path = `/snapshots/${remuda.session.streamId}/${route}`;
    const prover = {
      grant: async () => (await permissionsOf(remuda, end.signal)).grant,
      sign: (digest: Uint8Array) => remuda.session.sign(digest),
      nowMs: () => Date.now() + remuda.status.clockOffsetMs,
    };
    const init = { method: "POST", credentials: "omit", redirect: "manual", signal: end.signal } as const;
    const response = await fetch(node + path, { ...init, body: await withProof(prover, path, body) });
    uploadMs = 0;
    wait();
    // A refusal's text may be longer than a good answer.
    const bytes = await readBounded(response, response.ok ? maxBytes : 64 << 10, wait);
    if (!bytes) return unanswered(`${node}: HTTP ${response.status} with an answer that is too long`);
    const text = response.ok ? "" : `, ${new TextDecoder().decode(bytes.subarray(0, 300))}`;
    return { status: response.status, bytes, cause: `${node}: HTTP ${response.status}${text}` };
  } catch (thrown) {
    check();
    return unanswered(`${node}: ${thrown}`);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
    requests.delete(end);
  }
}

function unanswered(cause: string): Answer {
  return { status: 0, bytes: new Uint8Array(), cause };
}

function requestsOf(remuda: Remuda): Set<AbortController> {
  const known = open.get(remuda);
  if (known) return known;
  const requests = new Set<AbortController>();
  open.set(remuda, requests);
  remuda.addEventListener("status", () => {
    if (remuda.ended) for (const request of requests) request.abort();
  });
  return requests;
}
