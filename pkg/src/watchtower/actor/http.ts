/** Remuda's own routes for actor calls: the default `read` and `submit`. */
import { tokenCache } from "../../common/authorization.js";
import { pause } from "../../common/backoff.js";
import { bytesToHex } from "../../common/hex.js";
import { jsonObject, readBounded, secureUrl } from "../../common/http.js";
import { pacedFetch, requestedPauseMs } from "../../common/retry-after.js";
import type { ActorAnswer, FeedActorOptions } from "./types.js";

export const TIMEOUT_MS = 30_000;
/** The events of the largest purchase take about 100 KB. */
export const MAX_ANSWER_BYTES = 4 << 20;
const CBOR = "application/cbor";
const REFUSED = [400, 401, 404, 409];

type Tokens = ReturnType<typeof tokenCache>;

export function baseUrl(endpoint: string | URL): string {
  return secureUrl(endpoint, "endpoint").href.replace(/\/+$/, "");
}

/** Replaces a refused token once, and waits out a rate limit. The provider performs no call that it refuses in these ways. */
async function send(url: string, body: BodyInit, signal: AbortSignal, tokens?: Tokens): Promise<Response> {
  for (let rejected: string | undefined; ; ) {
    const authorization = await tokens?.(rejected);
    const headers = { "content-type": CBOR, ...(authorization && { authorization }) };
    const response = await pacedFetch(url, { method: "POST", headers, body, redirect: "manual", signal });
    const delayMs = response.status === 429 ? requestedPauseMs(response.headers) : 0;
    const isLimited = delayMs > 0 && delayMs < TIMEOUT_MS;
    if (!isLimited && !(response.status === 401 && authorization && rejected === undefined)) return response;
    await response.body?.cancel();
    if (isLimited) await pause(delayMs, { signal });
    else rejected = authorization;
  }
}

export async function post(
  url: string,
  body: Uint8Array<ArrayBuffer>,
  signal = AbortSignal.timeout(TIMEOUT_MS),
  tokens?: Tokens,
): Promise<ActorAnswer> {
  const response = await send(url, body, signal, tokens);
  const answer = await readBounded(response, MAX_ANSWER_BYTES);
  if (!answer) throw new Error("the answer is too large");
  const isError = REFUSED.includes(response.status);
  if (response.headers.get("content-type") === CBOR && (response.ok || isError)) return { body: answer, isError };
  throw new Error(String(jsonObject(answer)?.message ?? `HTTP ${response.status}`));
}

export function httpCalls(
  endpoint: string | URL,
  stream: FeedActorOptions["stream"],
  authorization: (() => unknown) | undefined,
): Required<Pick<FeedActorOptions, "read" | "submit">> {
  const name = typeof stream === "string" ? encodeURIComponent(stream) : bytesToHex(stream);
  const base = `${baseUrl(endpoint)}/watchtower/${name}`;
  const tokens = authorization && tokenCache(authorization);
  return {
    read: ({ method, body, signal }) => post(`${base}/${method}`, body, signal, tokens),
    submit: ({ method, body, sender }) => post(`${base}/submit/${method}?sender=${sender}`, body, undefined, tokens),
  };
}
