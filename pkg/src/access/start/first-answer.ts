/** Gets the answer with which a client starts: the endpoint's, or the cached one. */

import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { endsWithin } from "../../common/scheduling.js";
import type { AccessCache } from "../cache.js";
import { credentialOf, hasToken, type Token } from "../credential.js";
import { accessDenied } from "../denial.js";
import { hasFailedOther, requestAccess, retryAfterMs, TIMEOUT_MS } from "../endpoint.js";
import { admit } from "../first-rules.js";
import { HIDDEN_TARGET } from "../post.js";
import { FIRST_RULES, rolledBack } from "../rules.js";
import type { AccessAnswer, AccessOptions } from "../types.js";
import { type Plan, planStart, type Reply, type StoredAccess, usesCookie } from "./start-plan.js";

/** How long a start waits for the endpoint before it uses the cached answer. */
const CACHED_TIMEOUT_MS = 3_000;
/** After these, a start never uses the cached answer. */
const REFUSALS = ["client/access-denied", "client/stream-deleted", "client/invalid-argument"];

export interface FirstAnswer {
  answer: AccessAnswer;
  plan: Extract<Plan, "endpoint" | "stored" | "stored-unconfirmed">;
}

/** Whose a cached answer is. With `user`, the application has said that any token is that user's. */
async function ownership(
  { credential }: AccessAnswer,
  token: Token,
  { user }: AccessOptions,
): Promise<StoredAccess["owner"]> {
  const now = await credentialOf(token);
  // Earlier releases stored no credential.
  if (!now || !credential) return now && user ? "own" : "unconfirmed";
  if (now[0] === credential[0]) return "own";
  return now[1] === credential[1] || user ? "unconfirmed" : "foreign";
}

async function describe(
  cached: AccessAnswer | null,
  token: Token,
  options: AccessOptions,
): Promise<StoredAccess | null> {
  if (!cached) return null;
  const owner = await ownership(cached, token, options);
  return { owner, hasToken: await hasToken(cached, token), isRefused: Boolean(cached.refusal) };
}

function replyOf({ code, cause }: RemudaError): Reply {
  if (cause === HIDDEN_TARGET) return "hidden-redirect";
  return REFUSALS.includes(code) ? "refusal" : "outage";
}

export async function firstAnswer(
  url: URL,
  keys: object,
  options: AccessOptions,
  cached: AccessAnswer | null,
  cache: AccessCache | undefined,
): Promise<FirstAnswer> {
  if (options.offline) return offlineAnswer(cached, options);
  const { unconfirmed = options.user ? "show" : "offline" } = options;
  if (!/^(offline|show|hide)$/.test(unconfirmed)) throw invalid("unconfirmed", "offline, show or hide", unconfirmed);
  let token: Token;
  // webpack 5.114 minifies this wrongly if the callback has a variable of its own.
  const ask = (): Promise<FirstAnswer> =>
    requestAccess({ url, options, rules: FIRST_RULES }, keys, TIMEOUT_MS, cached, (sent) => {
      token = sent;
      options.onToken?.(sent);
    }).then((now) => ({ answer: requireNoRollback(cached, now), plan: "endpoint" }));
  const asked = ask();
  if (cached && !(await endsWithin(Promise.allSettled([asked]), CACHED_TIMEOUT_MS))) {
    const plan = planStart("slow", await describe(cached, token, options), unconfirmed);
    if (usesCache(plan)) return { answer: cached, plan };
  }
  return asked.catch(async (error: RemudaError) => {
    const stored = hasFailedOther(error, cached) ? null : await describe(cached, token, options);
    // The caller gets the refusal even if it cannot be stored.
    if (stored && stored.owner !== "foreign")
      await Promise.allSettled([cache?.noteRefusal(error, usesCookie(options), token)]);
    const plan = planStart(replyOf(error), stored, unconfirmed);
    if (cached?.refusal && plan === "stored-refusal")
      throw cached.refusal === "client/access-denied"
        ? accessDenied("forbidden", "at the last visit", error)
        : RemudaError.client(cached.refusal, "at the last visit", error);
    if (!cached || !usesCache(plan)) return withinRate(asked, ask, options);
    noteDate(cached, error);
    return { answer: cached, plan };
  });
}

function requireNoRollback(cached: AccessAnswer | null, answer: AccessAnswer): AccessAnswer {
  if (cached && admit(cached, answer) === "rolled-back") throw rolledBack();
  return answer;
}

function usesCache(plan: Plan): plan is "stored" | "stored-unconfirmed" {
  return plan === "stored" || plan === "stored-unconfirmed";
}

async function offlineAnswer(cached: AccessAnswer | null, options: AccessOptions): Promise<FirstAnswer> {
  const token = typeof options.token === "function" ? null : options.token;
  const plan = planStart("not-asked", await describe(cached, token, options), options.unconfirmed);
  if (!cached || !usesCache(plan))
    throw RemudaError.client("client/invalid-argument", "`offline`: nothing is stored for this URL and user");
  // No endpoint will confirm this client, so only a cookie that hides its user makes it hold changes.
  return { answer: cached, plan: usesCookie(options) && cached.user !== undefined ? plan : "stored" };
}

/** The device's clock may have been set since the cached answer. The date of the endpoint's error page shows that. */
function noteDate({ facts }: AccessAnswer, { cause }: RemudaError): void {
  const aheadMs = Date.now() - Date.parse(`${(cause as Partial<Response> | undefined)?.headers?.get("date")}`);
  if (facts && aheadMs > (facts.deviceAheadMs ?? 0)) facts.deviceAheadMs = aheadMs;
}

/** Repeats a request that a rate limit has refused, for as long as one request may take. */
async function withinRate(
  first: Promise<FirstAnswer>,
  ask: () => Promise<FirstAnswer>,
  { signal }: AccessOptions,
): Promise<FirstAnswer> {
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
