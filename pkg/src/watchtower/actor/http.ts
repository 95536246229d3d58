/** Remuda's own routes for actor calls: the default `read` and `submit`. */
import { bytesToHex } from "../../common/hex.js";
import { jsonObject, readBounded, secureUrl } from "../../common/http.js";
import type { ActorAnswer, FeedActorOptions } from "./types.js";

export const TIMEOUT_MS = 30_000;
/** The events of the largest purchase take about 100 KB. */
export const MAX_ANSWER_BYTES = 4 << 20;
const CBOR = "application/cbor";
const REFUSED = [400, 404, 409];

export function baseUrl(endpoint: string | URL): string {
  return secureUrl(endpoint, "endpoint").href.replace(/\/+$/, "");
}

export async function post(
  url: string,
  body: Uint8Array<ArrayBuffer>,
  signal = AbortSignal.timeout(TIMEOUT_MS),
): Promise<ActorAnswer> {
  const headers = { "content-type": CBOR };
  const response = await fetch(url, { method: "POST", headers, body, redirect: "manual", signal });
  const answer = await readBounded(response, MAX_ANSWER_BYTES);
  if (!answer) throw new Error("the answer is too large");
  const isError = REFUSED.includes(response.status);
  if (response.headers.get("content-type") === CBOR && (response.ok || isError)) return { body: answer, isError };
  throw new Error(String(jsonObject(answer)?.message ?? `HTTP ${response.status}`));
}

export function httpCalls(
  endpoint: string | URL,
  stream: FeedActorOptions["stream"],
): Required<Pick<FeedActorOptions, "read" | "submit">> {
  const name = typeof stream === "string" ? encodeURIComponent(stream) : bytesToHex(stream);
  const base = `${baseUrl(endpoint)}/watchtower/${name}`;
  return {
    read: ({ method, body, signal }) => post(`${base}/${method}`, body, signal),
    submit: ({ method, body, sender }) => post(`${base}/submit/${method}?sender=${sender}`, body),
  };
}
