/** Signed requests from the page under a client's grant. They can be cancelled, and add nothing to the worker. */

import { Backoff } from "../../../common/backoff.js";
import { RemudaError } from "../../../common/error.js";
import { isInterruption } from "../../../common/failure.js";
import {
  type Answer,
  post as postSigned,
  type RequestOptions,
  type StoreAccess,
  unanswered,
} from "../../store/http.js";
import { pacedRenewal } from "../../store/paced-renewal.js";
import type { Permissions } from "../../store/types.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";

const START_WAIT_MS = 3_200;

/** The open requests of each client. They end with it. */
const open = new WeakMap<Remuda, Set<AbortController>>();
const renewals = new WeakMap<Remuda, () => Promise<void>>();

/** The leader's grant. It waits about three seconds for a client that is starting or whose grant has run out. */
export async function permissionsOf(remuda: Remuda, signal?: AbortSignal): Promise<Permissions> {
  const port: Port<"permissions"> = remuda.port;
  const backoff = new Backoff({ firstMs: 20 }, remuda);
  let endMs: number | undefined;
  for (;;) {
    try {
      return await port.call("permissions", [], signal);
    } catch (thrown) {
      endMs ??= performance.now() + START_WAIT_MS;
      const atMostMs = Math.ceil(endMs - performance.now());
      if (atMostMs <= 0 || !isInterruption(RemudaError.from(thrown))) throw thrown;
      await backoff.wait({ signal, atMostMs });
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

/** Fetches a new grant and new data keys in the background. The client emits a failure. */
export function renew(remuda: Remuda): void {
  if (remuda.session.renewsGrant) void Promise.allSettled([renewalOf(remuda)()]);
}

function renewalOf(remuda: Remuda): () => Promise<void> {
  const fetchGrant = (): Promise<void> =>
    remuda.renew().catch((thrown: unknown) => {
      if (!remuda.ended) remuda.report(thrown);
      throw thrown;
    });
  const renewal = renewals.get(remuda) ?? pacedRenewal(fetchGrant, remuda);
  renewals.set(remuda, renewal);
  return renewal;
}

/** Posts to a route under `/snapshots/STREAM`. Throws only the reason of `signal`, or the error that ended the client. */
export async function post(remuda: Remuda, route: string, body: Uint8Array, options: RequestOptions): Promise<Answer> {
  const { signal } = options;
  const check = (): void => {
    signal?.throwIfAborted();
    const ended = remuda.ended;
    if (ended) throw ended;
  };
  check();
  const end = new AbortController();
  const abort = (): void => end.abort();
  const requests = requestsOf(remuda).add(end);
  signal?.addEventListener("abort", abort);
  try {
    return await postSigned(accessOf(remuda), route, body, { ...options, signal: end.signal });
  } catch (thrown) {
    check();
    return unanswered(String(thrown));
  } finally {
    signal?.removeEventListener("abort", abort);
    requests.delete(end);
  }
}

function accessOf(remuda: Remuda): StoreAccess {
  const { session } = remuda;
  return {
    nodes: session.nodes,
    streamId: session.streamId,
    grant: async (signal) => (await permissionsOf(remuda, signal)).grant,
    sign: (digest) => session.sign(digest),
    nowMs: () => Date.now() + remuda.status.clockOffsetMs,
    relearnClock: () => readChain(remuda),
    renew: session.renewsGrant ? renewalOf(remuda) : undefined,
    isConnected: () => remuda.status.connection === "open",
  };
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
