/** One request to an access endpoint. */
import { abortable } from "../common/abort.js";
import { describe } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import { bearer, isLoopback, isRedirect, jsonObject, readBounded } from "../common/http.js";
import { credentialOf } from "./credential.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

/** Above a grant of 16,384 lanes in hexadecimal. */
const MAX_ANSWER_BYTES = 4 << 20;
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

/** An HTTP refusal has its `Response` as `cause`. */
export async function requestAccess(
  url: URL,
  keys: object,
  options: AccessOptions,
  timeoutMs: number,
  onToken?: (token: string | null | undefined) => void,
): Promise<AccessAnswer> {
  const { token, credentials = "same-origin" } = options;
  const signal = AbortSignal.timeout(timeoutMs);
  // The query may hold a secret.
  const place = url.origin + url.pathname;
  let response: Response;
  let body: Record<string, unknown> | null;
  let sent: string | null | undefined;
  let redirect: Response | undefined;
  const signIn = (): RemudaError =>
    RemudaError.client("client/access-denied", `${place} redirects, probably to a sign-in page`, redirect);
  try {
    sent = typeof token === "function" ? await abortable({ signal }, token) : token;
    const headers = { "content-type": "application/json", ...bearer(sent) };
    onToken?.(sent);
    const init = { method: "POST", headers, body: JSON.stringify({ ...keys, envelopes: false }), credentials, signal };
    // A page that follows a redirect to another site sees only a network error.
    response = await fetch(url.href, { ...init, redirect: "manual" });
    if (isRedirect(response)) {
      redirect = response;
      await response.body?.cancel();
      response = await fetch(url.href, init);
    }
    body = jsonObject(await readBounded(response, MAX_ANSWER_BYTES));
  } catch (thrown) {
    if (RemudaError.is(thrown)) throw thrown;
    if (redirect && !signal.aborted) throw signIn();
    throw RemudaError.client("client/access-unreachable", `${place}: ${describe(thrown)}`, thrown);
  }
  const { status, ok, headers } = response;
  // An endpoint that has moved still answers with a grant or a code.
  if (redirect && status < 500 && !body?.grant && !body?.code) throw signIn();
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
  if (ok && !wrong && hasValidKeys)
    return { ...(body as unknown as AccessAnswer), credential: await credentialOf(sent) };
  throw RemudaError.client(
    "client/access-invalid",
    ok ? `${details} without a valid \`${wrong ?? "dataKeys"}\`` : details,
    response,
  );
}
