/** One request to an access endpoint. */
import { hasLostRights } from "../cbqs/access.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import { isLoopback } from "../common/http.js";
import { requestedPauseMs } from "../common/retry-after.js";
import { credentialOf, hasToken } from "./credential.js";
import { generationOf, issuedAtMs, termsOf } from "./own-grant.js";
import { placeOf, post, type Reply } from "./post.js";
import { continuesSignIn, withReadable } from "./sign-in.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

export const TIMEOUT_MS = 30_000;
const PROBE_TIMEOUT_MS = 15_000;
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

type OnToken = (token: string | null | undefined) => void;

/** The `cause` of an HTTP refusal. The endpoint names a signed-in user who is no member, or whom it has failed to serve. */
export type Refusal = Response & { user?: string; deletedStream?: unknown };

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

/** Whether a refusal says that the owner's state has the deletion of this answer's stream. Other refusals may rest on the provider's word. */
export function provesDeletion({ cause }: RemudaError, { streamId }: AccessAnswer): boolean {
  return (cause as Refusal | undefined)?.deletedStream === streamId;
}

/** The pause that a refusal asks for, or zero. */
export function retryAfterMs({ cause }: RemudaError): number {
  return requestedPauseMs((cause as Partial<Response> | undefined)?.headers);
}

/**
 * `stored` is the endpoint's last answer. An HTTP refusal has its `Response` as `cause`.
 * If the answer has fewer rights, it first has the endpoint revoke the stored grant.
 */
export async function requestAccess(
  url: URL,
  keys: object,
  options: AccessOptions,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: OnToken,
): Promise<AccessAnswer> {
  const answer = await requestAnswer(url, keys, options, timeoutMs, stored, onToken);
  if (!stored?.renewalToken || !isReduction(stored, answer)) return answer;
  return requestAnswer(url, { ...keys, hasLostRights: true }, options, timeoutMs, stored);
}

export interface Check {
  /** Whether the endpoint would give the same rights again. */
  isCurrent: boolean;
  /** The number of erasure orders, if the endpoint has named one. */
  erasures?: unknown;
}

/** Compares `stored` with the answer that the endpoint would give now. Throws as {@link requestAccess}. */
export async function checkAccess(
  url: URL,
  keys: object,
  options: AccessOptions,
  timeoutMs: number,
  stored: AccessAnswer,
): Promise<Check> {
  const { response, body, details } = await exchange(url, { ...keys, isCheck: true }, options, timeoutMs, stored);
  if (typeof body?.isCurrent === "boolean") return { isCurrent: body.isCurrent, erasures: body.erasures };
  // An endpoint that calls `access` itself gives a whole answer.
  if (typeof body?.grant !== "string") throw RemudaError.client("client/access-invalid", details, response);
  const isCurrent =
    body.user === stored.user && body.streamId === stored.streamId && termsOf(body.grant) === termsOf(stored.grant);
  return { isCurrent, erasures: (body as Partial<AccessAnswer>).facts?.erasures };
}

/** The user whom the cookies with these digests of their names sign in by themselves. After a failure it is unknown, so the page asks. */
export async function userOfCookies(url: URL, options: AccessOptions, onlyCookies: string[]): Promise<unknown> {
  const [reply] = await Promise.allSettled([exchange(url, { isCheck: true, onlyCookies }, options, PROBE_TIMEOUT_MS)]);
  return reply.status === "fulfilled" ? reply.value.body?.userOfCookies : undefined;
}

/** A later generation has voided the stored grant already. */
function isReduction(stored: AccessAnswer, answer: AccessAnswer): boolean {
  const isSameSeat = stored.user === answer.user && stored.streamId === answer.streamId;
  if (!isSameSeat || generationOf(stored.grant) !== generationOf(answer.grant)) return false;
  return hasLostRights(hexToBytes(stored.grant), hexToBytes(answer.grant));
}

/** Throws for a refusal or an outage. */
async function exchange(
  url: URL,
  fields: object,
  options: AccessOptions,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: OnToken,
): Promise<Reply> {
  const reply = await post(url, options, {
    body: { ...fields, envelopes: false, renewalToken: stored?.renewalToken },
    timeoutMs,
    maxBytes: MAX_ANSWER_BYTES,
    field: "isCheck" in fields ? "isCurrent" : "grant",
    onToken: (sent) => onToken?.(sent),
    isKnown: (sent) => hasToken(stored, sent),
  });
  const { response, body, details } = reply;
  const { status, headers } = response;
  // A 403 page of HTML comes from a proxy, and says nothing about the user.
  const isDenied = status === 401 || (status === 403 && !headers.get("content-type")?.includes("html"));
  if (isDenied) throw RemudaError.client("client/access-denied", details, withUser(response, body?.user));
  if (status === 410 && body?.code === "stream-deleted") {
    const refusal = Object.assign(withUser(response, body.user), { deletedStream: body.deletedStream });
    throw RemudaError.client("client/stream-deleted", placeOf(url), refusal);
  }
  if (status >= 500 || [403, 408, 429].includes(status))
    throw RemudaError.client("client/access-unreachable", details, withUser(response, body?.user));
  return reply;
}

async function requestAnswer(
  url: URL,
  keys: object,
  options: AccessOptions,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: OnToken,
): Promise<AccessAnswer> {
  const askedAtMs = Date.now();
  let readable: string | undefined;
  const { response, body, token, details } = await exchange(url, keys, options, timeoutMs, stored, (sent) => {
    onToken?.(sent);
    readable = globalThis.document?.cookie;
  });
  const { ok } = response;
  if (/^http:/.test(String(body?.node)) && !isLoopback(url.hostname))
    throw RemudaError.client("client/access-invalid", `${body?.node} is private; start the provider with --url`);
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
  answer.credential = await credentialOf(token);
  const earlierMs = stored && continuesSignIn(stored, answer) ? stored.signedInAtMs : undefined;
  return { ...answer, signedInAtMs: earlierMs ?? askedAtMs };
}
