/** Keeps the requests of the WebAssembly abortable in Node 20, so that a stalled answer ends. */
import { REDIRECTS } from "./http-fetch.js";

const requests = new WeakMap<Response, Request>();

/**
 * Node's `fetch` loses a signal at the next garbage collection if `redirect` is "error", or if the `Request` is collected.
 * This replaces the thread's `fetch` by one that avoids both. A redirect still fails.
 */
export function keepRequestsAbortable(): void {
  const { fetch } = globalThis;
  globalThis.fetch = async (input, init) => {
    if (init || !(input instanceof Request) || input.redirect !== "error") return fetch(input, init);
    const response = await fetch(input, { redirect: "manual", referrerPolicy: input.referrerPolicy });
    requests.set(response, input);
    if (!REDIRECTS.includes(response.status)) return response;
    await response.body?.cancel();
    throw new TypeError("fetch failed", { cause: new Error("unexpected redirect") });
  };
}
