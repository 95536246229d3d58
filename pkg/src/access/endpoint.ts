/** One request to an access endpoint. */
import { RemudaError } from "../common/error.js";
import { isLoopback, requestedPauseMs } from "../common/http.js";
import { credentialOf, hasToken } from "./credential.js";
import { issuedAtMs } from "./own-grant.js";
import { placeOf, post } from "./post.js";
import { withReadable } from "./sign-in.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

export const TIMEOUT_MS = 30_000;
/** A certificate lists every lane that its device could ever write. This is above 64 of them with 16,384 lanes each. */
const MAX_ANSWER_BYTES = 64 << 20;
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

/** The `cause` of an HTTP refusal. The endpoint names a signed-in user who is no member, or whom it has failed to serve. */
export type Refusal = Response & { user?: string };

function withUser(response: Response, user: unknown): Refusal {
  return typeof user === "string" ? Object.assign(response, { user }) : response;
}

/** The signed-in user whom a refusal names. */
export function refusedUser(error: RemudaError | undefined): string | undefined {
  return (error?.cause as Refusal | undefined)?.user;
}

/** Whether the endpoint has failed to serve another user than the one of `answer`. */
export function hasFailedOther(error: RemudaError, answer: AccessAnswer | null): boolean {
  const [named, known] = [refusedUser(error), answer?.user];
  return error.code === "client/access-unreachable" && named !== undefined && known !== undefined && named !== known;
}

/** The pause that a refusal asks for, or zero. */
export function retryAfterMs({ cause }: RemudaError): number {
  return requestedPauseMs((cause as Partial<Response> | undefined)?.headers);
}

/** `stored` is the endpoint's last answer. An HTTP refusal has its `Response` as `cause`. */
export async function requestAccess(
  url: URL,
  keys: object,
  options: AccessOptions,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: (token: string | null | undefined) => void,
): Promise<AccessAnswer> {
  const askedAtMs = Date.now();
  let readable: string | undefined;
  const { response, body, token, details } = await post(url, options, {
    body: { ...keys, envelopes: false },
    timeoutMs,
    maxBytes: MAX_ANSWER_BYTES,
    field: "grant",
    onToken(sent) {
      onToken?.(sent);
      readable = globalThis.document?.cookie;
    },
    isKnown: (sent) => hasToken(stored, sent),
  });
  const { status, ok, headers } = response;
  if (/^http:/.test(String(body?.node)) && !isLoopback(url.hostname))
    throw RemudaError.client("client/access-invalid", `${body?.node} is private; start the provider with --url`);
  // A 403 page of HTML comes from a proxy, and says nothing about the user.
  const isDenied = status === 401 || (status === 403 && !headers.get("content-type")?.includes("html"));
  if (isDenied) throw RemudaError.client("client/access-denied", details, withUser(response, body?.user));
  if (status === 410 && body?.code === "stream-deleted")
    throw RemudaError.client("client/stream-deleted", placeOf(url), response);
  if (status >= 500 || [403, 408, 429].includes(status))
    throw RemudaError.client("client/access-unreachable", details, withUser(response, body?.user));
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
  return { ...answer, credential: await credentialOf(token) };
}
