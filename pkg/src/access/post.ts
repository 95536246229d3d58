/** One POST to a route of the application's server, and the meaning of a redirect on the way. */
import { abortable } from "../common/abort.js";
import { describe } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import { bearer, isRedirect, jsonObject, readBounded } from "../common/http.js";
import { pacedFetch } from "../common/retry-after.js";
import type { AccessOptions } from "./types.js";

/** The time limit of the request that tells a hidden redirect from a failed network. */
const RECHECK_MS = 5_000;
/** A route that has moved gives these refusals itself, each with a `code`. */
const OWN_REFUSALS = [401, 403, 408, 410, 429];
/** A page that is drawn by a script has no password field yet. These words can only confirm a refusal. */
const SIGN_IN_ADDRESS = /\b(log.?[io]n|sign.?[io]n|o?auth2?|authorize|sso|saml)\b/i;

/** The `cause` of a refusal by a redirect whose target the page cannot read, such as one on another site. */
export const HIDDEN_TARGET = "the target of the redirect is hidden";

type Token = string | null | undefined;

export interface Post {
  body: object;
  timeoutMs: number;
  maxBytes: number;
  /** A field that each successful answer of the route has. */
  field: string;
  /** Runs directly before the request. */
  onToken?(token: Token): void;
  /** Whether the server has accepted this very token before. */
  isKnown(token: Token): boolean | Promise<boolean>;
}

export interface Reply {
  response: Response;
  body: Record<string, unknown> | null;
  token: Token;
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

/** Throws `client/access-unreachable`, or `client/access-denied` for a redirect that shows no outage. */
export async function post(
  url: URL,
  options: Pick<AccessOptions, "token" | "credentials">,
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
    fetched = await fetchAndFollow(url, init, request.maxBytes);
  } catch (thrown) {
    if (RemudaError.is(thrown)) throw thrown;
    throw RemudaError.client("client/access-unreachable", `${placeOf(url)}: ${describe(thrown)}`, thrown);
  }
  const { response, bytes, isRedirected } = fetched;
  const body = jsonObject(bytes);
  const message = typeof body?.message === "string" ? `: ${body.message.slice(0, 300)}` : "";
  const outcome = `HTTP ${response.status}${message}`;
  const isOwnAnswer = body?.[request.field] !== undefined || (body?.code && OWN_REFUSALS.includes(response.status));
  if (!isRedirected || isOwnAnswer) return { response, body, token, details: `${placeOf(url)}: ${outcome}` };
  const isOutage = response.status >= 500 || ((await request.isKnown(token)) && !isSignInPage(url, fetched));
  if (!isOutage) throw refusal(url, outcome);
  const details = `${placeOf(url)} redirects to another page (${outcome})`;
  throw RemudaError.client("client/access-unreachable", details, response);
}

/** A page that follows a redirect to another site sees only a network error, so the first request follows none. */
async function fetchAndFollow(url: URL, init: RequestInit, maxBytes: number): Promise<Fetched> {
  const direct = await fetchDirectly(url, init, maxBytes);
  if (direct) return direct;
  try {
    const response = await fetch(url.href, init);
    return { response, bytes: await readBounded(response, maxBytes), isRedirected: true };
  } catch (thrown) {
    // The network may have failed just then. The route itself is then out of reach too.
    const again = await fetchDirectly(url, { ...init, signal: AbortSignal.timeout(RECHECK_MS) }, maxBytes);
    if (again) return again;
    throw refusal(url, describe(thrown), HIDDEN_TARGET);
  }
}

/** Null for a redirect. */
async function fetchDirectly(url: URL, init: RequestInit, maxBytes: number): Promise<Fetched | null> {
  // One user's limit must not hold up the other users of this process.
  const scope = `${url.href} ${new Headers(init.headers).get("authorization")}`;
  const response = await pacedFetch(url.href, { ...init, redirect: "manual" }, scope);
  if (!isRedirect(response)) return { response, bytes: await readBounded(response, maxBytes), isRedirected: false };
  await response.body?.cancel();
  return null;
}

function isSignInPage(route: URL, { response, bytes }: Fetched): boolean {
  const address = (response.headers.get("location") ?? response.url).replace(route.origin, "").replace(/\?.*/, "");
  const hasPassword = /type=.?password/i.test(new TextDecoder().decode(bytes ?? undefined));
  return response.status === 401 || hasPassword || SIGN_IN_ADDRESS.test(address);
}

/** It has no `Response` as its cause, because a 403 of the target does not say that the user is forbidden. */
function refusal(url: URL, outcome: string, cause?: string): RemudaError {
  const details = `${placeOf(url)} redirects, probably to a sign-in page (${outcome}); a maintenance page needs the status 503`;
  return RemudaError.client("client/access-denied", details, cause);
}
