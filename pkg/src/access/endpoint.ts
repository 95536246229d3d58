/** One request to an access endpoint. */
import { abortable } from "../common/abort.js";
import { describe } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import { bearer, isLoopback, isRedirect, jsonObject, readBounded } from "../common/http.js";
import { credentialOf } from "./credential.js";
import { issuedAtMs } from "./own-grant.js";
import { withReadable } from "./sign-in.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

export const TIMEOUT_MS = 30_000;
/** A certificate lists every lane that its device could ever write. This is above 64 of them with 16,384 lanes each. */
const MAX_ANSWER_BYTES = 64 << 20;
const SIGN_IN_ADDRESS = /\b(log.?[io]n|sign.?[io]n|o?auth2?|authorize|sso|saml)\b/i;
const ID = /^[0-9a-f]{64}$/;
const HEX = /^[0-9a-f]+$/;
const REQUIRED = {
  version: /^1$/,
  context: HEX,
  streamId: ID,
  class: /^(fast|standard)$/,
  providerKey: ID,
  node: /./,
  grant: HEX,
};

/** The pause that a refusal asks for, or zero. */
export function retryAfterMs({ cause }: RemudaError): number {
  return Math.min(Number((cause as Partial<Response> | undefined)?.headers?.get("retry-after")) * 1_000 || 0, 300_000);
}

/** Whether the page at the end of a redirect asks for a sign-in. Any other, such as a maintenance page, says nothing about the user. */
export function isSignInPage(endpoint: URL, { status, url, headers }: Response, bytes: Uint8Array | null): boolean {
  const address = (headers.get("location") ?? url).replace(endpoint.origin, "").replace(/\?.*/, "");
  const hasPassword = /type=.?password/i.test(new TextDecoder().decode(bytes ?? undefined));
  return status === 401 || (status < 500 && (hasPassword || SIGN_IN_ADDRESS.test(address)));
}

/** An HTTP refusal has its `Response` as `cause`. */
export async function requestAccess(
  url: URL,
  keys: object,
  options: AccessOptions,
  timeoutMs: number,
  onToken?: (token: string | null | undefined) => void,
): Promise<AccessAnswer> {
  const { token, credentials = "same-origin" } = options;
  const askedAtMs = Date.now();
  const signal = AbortSignal.timeout(timeoutMs);
  // The query may hold a secret.
  const place = url.origin + url.pathname;
  let response: Response;
  let bytes: Uint8Array | null;
  let sent: string | null | undefined;
  let redirect: Response | undefined;
  let readable: string | undefined;
  const signIn = (cause?: Response): RemudaError =>
    RemudaError.client("client/access-denied", `${place} redirects, probably to a sign-in page`, cause);
  try {
    sent = typeof token === "function" ? await abortable({ signal }, token) : token;
    const headers = { "content-type": "application/json", ...bearer(sent) };
    onToken?.(sent);
    readable = globalThis.document?.cookie;
    const init = { method: "POST", headers, body: JSON.stringify({ ...keys, envelopes: false }), credentials, signal };
    // A page that follows a redirect to another site sees only a network error.
    const ask = (): Promise<Response> => fetch(url.href, { ...init, redirect: "manual" });
    response = await ask();
    if (isRedirect(response)) {
      redirect = response;
      await response.body?.cancel();
      response = await fetch(url.href, init).catch(async () => {
        // The network may have failed just then. The endpoint is then out of reach too.
        const again = await ask();
        if (!isRedirect(again)) return again;
        await again.body?.cancel();
        throw signIn(again);
      });
    }
    bytes = await readBounded(response, MAX_ANSWER_BYTES);
  } catch (thrown) {
    if (RemudaError.is(thrown)) throw thrown;
    throw RemudaError.client("client/access-unreachable", `${place}: ${describe(thrown)}`, thrown);
  }
  const [{ status, ok, headers }, body] = [response, jsonObject(bytes)];
  // An endpoint that has moved still answers with a grant or a code.
  if (redirect && !body?.grant && !body?.code)
    throw isSignInPage(url, response, bytes)
      ? signIn()
      : RemudaError.client("client/access-unreachable", `${place} redirects to another page`, response);
  if (/^http:/.test(String(body?.node)) && !isLoopback(url.hostname))
    throw RemudaError.client("client/access-invalid", `${body?.node} is private; start the provider with --url`);
  const details = `${place}: HTTP ${status}${typeof body?.message === "string" ? `: ${body.message.slice(0, 300)}` : ""}`;
  // A 403 page of HTML comes from a proxy, and says nothing about the user.
  const isDenied = status === 401 || (status === 403 && !headers.get("content-type")?.includes("html"));
  if (isDenied) throw RemudaError.client("client/access-denied", details, response);
  if (status === 410 && body?.code === "stream-deleted")
    throw RemudaError.client("client/stream-deleted", place, response);
  if (status >= 500 || [403, 408, 429].includes(status))
    throw RemudaError.client("client/access-unreachable", details, response);
  const wrong = Object.entries(REQUIRED).find(([name, pattern]) => !pattern.test(String(body?.[name] ?? "")))?.[0];
  const dataKeys = body?.dataKeys ?? [];
  const hasValidKeys =
    Array.isArray(dataKeys) && dataKeys.every((it) => /^\d+$/.test(it?.generation) && ID.test(it.key));
  if (!ok || wrong || !hasValidKeys) {
    const cause = ok ? `${details} without a valid \`${wrong ?? "dataKeys"}\`` : details;
    throw RemudaError.client("client/access-invalid", cause, response);
  }
  const answer = body as unknown as AccessAnswer;
  const { facts } = answer;
  if (facts) facts.deviceAheadMs = Date.now() - issuedAtMs(answer.grant);
  // The owner read its clock during the request, so a slow answer does not move a correct clock.
  if (facts?.nowMs) facts.offsetMs = facts.nowMs - Math.min(Math.max(askedAtMs, facts.nowMs), Date.now());
  answer.cookies &&= await withReadable(answer.cookies, readable);
  return { ...answer, credential: await credentialOf(sent) };
}
