/** Chooses the answer with which a client starts: the endpoint's, or the cached one. */

import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { AccessCache } from "./cache.js";
import { credentialOf, hasToken } from "./credential.js";
import { requestAccess, retryAfterMs, TIMEOUT_MS } from "./endpoint.js";
import { HIDDEN_TARGET } from "./post.js";
import { requireNoRollback } from "./renewal.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

/** How long a start waits for the endpoint before it uses the cached answer. */
const CACHED_TIMEOUT_MS = 3_000;
/** After these, a start never uses the cached answer. */
const REFUSALS = ["client/access-denied", "client/stream-deleted", "client/invalid-argument"];

type Start = [AccessAnswer, isConfirmed: boolean];

/** Whose a cached answer is. With `user`, the application has said that any token is that user's. */
export async function ownership(
  { credential }: AccessAnswer,
  token: string | null | undefined,
  { user }: AccessOptions,
): Promise<"own" | "unconfirmed" | "foreign"> {
  const now = await credentialOf(token);
  // Earlier releases stored no credential.
  if (!now || !credential) return now && user ? "own" : "unconfirmed";
  if (now[0] === credential[0]) return "own";
  return now[1] === credential[1] || user ? "unconfirmed" : "foreign";
}

/** The flag says whether the answer is known to be this user's. */
export async function firstAnswer(
  url: URL,
  keys: object,
  options: AccessOptions,
  cached: AccessAnswer | null,
  cache: AccessCache | null,
): Promise<Start> {
  const { unconfirmed = options.user ? "show" : "offline" } = options;
  if (!/^(offline|show|hide)$/.test(unconfirmed)) throw invalid("unconfirmed", "offline, show or hide", unconfirmed);
  let token: string | null | undefined;
  // webpack 5.114 minifies this wrongly if the callback has a variable of its own.
  const ask = (): Promise<Start> =>
    requestAccess(url, keys, options, TIMEOUT_MS, cached, (sent) => {
      token = sent;
      options.onToken?.(sent);
    }).then((now): Start => [requireNoRollback(cached, now), true]);
  const asked = ask();
  const endpoints = (): Promise<Start> => withinRate(asked, ask, options);
  if (!cached) return endpoints();
  const mayUseCache = async (mayShow: boolean): Promise<Start | false> => {
    const owner = await ownership(cached, token, options);
    return (owner === "own" || (owner === "unconfirmed" && mayShow)) && [cached, owner === "own"];
  };
  const signal = AbortSignal.timeout(CACHED_TIMEOUT_MS);
  const isEnded = await abortable({ signal }, () => Promise.allSettled([asked])).catch(() => false);
  return (
    (!isEnded && !cached.refusal && (await mayUseCache(unconfirmed === "show"))) ||
    asked.catch(async (error: RemudaError) => {
      const mayBeOwn = await mayUseCache(true);
      // The caller gets the refusal even if it cannot be stored.
      if (mayBeOwn) await Promise.allSettled([cache?.noteRefusal(error)]);
      // The stored answer's own token opens it, unless the page has seen a sign-in page.
      const mayBeOutage = error.cause === HIDDEN_TARGET && (await hasToken(cached, token));
      if (REFUSALS.includes(error.code) && !mayBeOutage) throw error;
      if (mayBeOwn && cached.refusal) throw RemudaError.client(cached.refusal, "at the last visit", error);
      noteDate(cached, error);
      return (await mayUseCache(unconfirmed !== "hide")) || endpoints();
    })
  );
}

/** The device's clock may have been set since the cached answer. The date of the endpoint's error page shows that. */
function noteDate({ facts }: AccessAnswer, { cause }: RemudaError): void {
  const aheadMs = Date.now() - Date.parse(`${(cause as Partial<Response> | undefined)?.headers?.get("date")}`);
  if (facts && aheadMs > (facts.deviceAheadMs ?? 0)) facts.deviceAheadMs = aheadMs;
}

/** Repeats a request that a rate limit has refused, for as long as one request may take. */
async function withinRate(first: Promise<Start>, ask: () => Promise<Start>, { signal }: AccessOptions): Promise<Start> {
  for (let [asked, leftMs] = [first, TIMEOUT_MS]; ; asked = ask()) {
    try {
      return await asked;
    } catch (thrown) {
      const waitMs = retryAfterMs(thrown as RemudaError) || 1_000;
      leftMs -= waitMs;
      if (((thrown as RemudaError).cause as Response | undefined)?.status !== 429 || leftMs < 0) throw thrown;
      await new Promise((resolve) => setTimeout(resolve, waitMs));
      signal?.throwIfAborted();
    }
  }
}
