/** One POST to a route of the application's server. */

import type { AccessReply } from "../cbqs/access-rules.js";
import { abortable } from "../common/abort.js";
import { describe } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import { bearer, isRedirect, jsonObject, readBounded } from "../common/http.js";
import { pacedFetch, type Send } from "../common/retry-after.js";
import type { Token } from "./credential.js";
import { accessDenied } from "./denial.js";
import type { AccessOptions } from "./types.js";

/** The time limit of the request that tells a hidden redirect from a failed network. */
const RECHECK_MS = 5_000;

/** The `cause` of a refusal by a redirect whose target the page cannot read, such as one on another site. */
export const HIDDEN_TARGET = "the target of the redirect is hidden";

export interface Post {
  body: object;
  timeoutMs: number;
  maxBytes: number;
  /** Runs directly before the request. */
  onToken?(token: Token): void;
  /** Whether the server has accepted this very token before. */
  isKnown(token: Token): boolean | Promise<boolean>;
}

export interface Reply extends Pick<AccessReply, "status" | "body" | "redirect"> {
  response: Response;
  token: Token;
  /** The status and the server's message. */
  outcome: string;
  /** The route, the status and the server's message, for an error. */
  details: string;
}

interface Fetched {
  response: Response;
  bytes: Uint8Array | null;
  isRedirected: boolean;
}

/** The query may hold a secret, so errors leave it out. */
export function placeOf(url: URL): string {
  return url.origin + url.pathname;
}

/** Throws `client/access-unreachable`, or `client/access-denied` for a redirect whose target is hidden. */
export async function post(
  url: URL,
  options: Pick<AccessOptions, "token" | "credentials" | "send">,
  request: Post,
): Promise<Reply> {
  const { credentials = "same-origin" } = options;
  const signal = AbortSignal.timeout(request.timeoutMs);
  let token: Token;
  let fetched: Fetched;
  try {
    token = typeof options.token === "function" ? await abortable({ signal }, options.token) : options.token;
    const headers = { "content-type": "application/json", ...bearer(token) };
    request.onToken?.(token);
    const init = { method: "POST", headers, body: JSON.stringify(request.body), credentials, signal };
    fetched = await fetchAndFollow(url, init, request.maxBytes, options.send);
  } catch (thrown) {
    if (RemudaError.is(thrown)) throw thrown;
    throw RemudaError.client("client/access-unreachable", `${placeOf(url)}: ${describe(thrown)}`, thrown);
  }
  const { response, bytes, isRedirected } = fetched;
  const body = jsonObject(bytes);
  const message = typeof body?.message === "string" ? `: ${body.message.slice(0, 300)}` : "";
  const outcome = `HTTP ${response.status}${message}`;
  const reply = { response, status: response.status, body, token, outcome };
  if (!isRedirected) return { ...reply, details: `${placeOf(url)}: ${outcome}` };
  const redirect = {
    address: (response.headers.get("location") ?? response.url).replace(url.origin, "").replace(/\?.*/, ""),
    page: new TextDecoder().decode(bytes ?? undefined),
    isTokenKnown: await request.isKnown(token),
  };
  return { ...reply, redirect, details: `${placeOf(url)} redirects to another page (${outcome})` };
}

/** A page that follows a redirect to another site sees only a network error, so the first request follows none. */
async function fetchAndFollow(url: URL, init: RequestInit, maxBytes: number, send?: Send): Promise<Fetched> {
  const direct = await fetchDirectly(url, init, maxBytes, send);
  if (direct) return direct;
  try {
    const response = await fetch(url.href, init);
    return { response, bytes: await readBounded(response, maxBytes), isRedirected: true };
  } catch (thrown) {
    // The network may have failed just then. The route itself is then out of reach too.
    const again = await fetchDirectly(url, { ...init, signal: AbortSignal.timeout(RECHECK_MS) }, maxBytes, send);
    if (again) return again;
    throw redirectRefusal(url, describe(thrown), HIDDEN_TARGET);
  }
}

/** Null for a redirect. */
async function fetchDirectly(url: URL, init: RequestInit, maxBytes: number, send?: Send): Promise<Fetched | null> {
  // One user's limit must not hold up the other users of this process.
  const scope = `${url.href} ${(init.headers as Record<string, string>).authorization}`;
  const response = await pacedFetch(url.href, { ...init, redirect: "manual" }, scope, send);
  if (!isRedirect(response)) return { response, bytes: await readBounded(response, maxBytes), isRedirected: false };
  await response.body?.cancel();
  return null;
}

/** It has no `Response` as its cause, because a 403 of the target does not say that the user is forbidden. */
export function redirectRefusal(url: URL, outcome: string, cause?: string): RemudaError {
  const details = `${placeOf(url)} redirects, probably to a sign-in page (${outcome}); a maintenance page needs the status 503`;
  return accessDenied("signed-out", details, cause);
}
