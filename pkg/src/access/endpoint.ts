/** One request to an access endpoint. */
import type { ReplyVerdict } from "../cbqs/access-rules.js";
import { RemudaError } from "../common/error.js";
import { isLoopback } from "../common/http.js";
import { requestedPauseMs } from "../common/retry-after.js";
import { credentialOf, hasToken, type Token } from "./credential.js";
import { accessDenied } from "./denial.js";
import { issuedAtMs } from "./own-grant.js";
import { placeOf, post, type Reply, redirectRefusal } from "./post.js";
import type { Rules } from "./rules.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

export const TIMEOUT_MS = 30_000;
/** A certificate lists every lane that its device could ever write. This is above 64 of them with 16,384 lanes each. */
const MAX_ANSWER_BYTES = 64 << 20;

export interface Endpoint {
  url: URL;
  options: AccessOptions;
  rules: Rules;
}

type OnToken = (token: Token) => void;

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
  endpoint: Endpoint,
  keys: object,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: OnToken,
): Promise<AccessAnswer> {
  const answer = await requestAnswer(endpoint, keys, timeoutMs, stored, onToken);
  if (!stored?.renewalToken || (await endpoint.rules.admit(stored, answer)) !== "fewer-rights") return answer;
  return requestAnswer(endpoint, { ...keys, hasLostRights: true }, timeoutMs, stored);
}

export interface Check {
  /** Whether the endpoint would give the same rights again. */
  isCurrent: boolean;
  /** The number of erasure orders, if the endpoint has named one. */
  erasures?: unknown;
}

/** Compares `stored` with the answer that the endpoint would give now. Throws as {@link requestAccess}. */
export async function checkAccess(
  endpoint: Endpoint,
  keys: object,
  timeoutMs: number,
  stored: AccessAnswer,
  onToken: OnToken,
): Promise<Check> {
  const { body } = await exchange(endpoint, { ...keys, isCheck: true }, timeoutMs, stored, onToken);
  if (typeof body?.isCurrent === "boolean") return { isCurrent: body.isCurrent, erasures: body.erasures };
  // An endpoint that calls `access` itself gives a whole answer.
  const answer = body as unknown as AccessAnswer;
  const isCurrent = (await endpoint.rules.admit(stored, answer)) === "same-rights";
  return { isCurrent, erasures: answer.facts?.erasures };
}

/** Throws for every reply but a well-formed answer. */
async function exchange(
  { url, options, rules }: Endpoint,
  fields: object,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: OnToken,
): Promise<Reply> {
  const reply = await post(url, options, {
    body: { ...fields, envelopes: false, renewalToken: stored?.renewalToken },
    timeoutMs,
    maxBytes: MAX_ANSWER_BYTES,
    onToken: (sent) => onToken?.(sent),
    isKnown: (sent) => hasToken(stored, sent),
  });
  const { status, body, redirect, response } = reply;
  const isHtml = Boolean(response.headers.get("content-type")?.includes("html"));
  const isLocal = isLoopback(url.hostname);
  const verdict = await rules.classify({ status, body, redirect, isHtml, isLocal, isCheck: "isCheck" in fields });
  if (verdict.kind !== "answer") throw errorOf(verdict, url, reply);
  return reply;
}

function errorOf({ kind, wrongMember }: ReplyVerdict, url: URL, reply: Reply): RemudaError {
  const { body, details } = reply;
  const refusal = withUser(reply.response, body?.user);
  switch (kind) {
    case "redirected":
      return redirectRefusal(url, reply.outcome);
    case "signed-out":
    case "forbidden":
      return accessDenied(kind, details, refusal);
    case "deleted":
      refusal.deletedStream = body?.deletedStream;
      return RemudaError.client("client/stream-deleted", placeOf(url), refusal);
    case "outage":
      return RemudaError.client("client/access-unreachable", details, refusal);
    case "private-node":
      return RemudaError.client("client/access-invalid", `${body?.node} is private; start the provider with --url`);
    default: {
      const cause = wrongMember ? `${details} without a valid \`${wrongMember}\`` : details;
      return RemudaError.client("client/access-invalid", cause, reply.response);
    }
  }
}

async function requestAnswer(
  endpoint: Endpoint,
  keys: object,
  timeoutMs: number,
  stored?: AccessAnswer | null,
  onToken?: OnToken,
): Promise<AccessAnswer> {
  const askedAtMs = Date.now();
  const { body, token } = await exchange(endpoint, keys, timeoutMs, stored, onToken);
  const answer = body as unknown as AccessAnswer;
  const { facts, redirection } = answer;
  if (redirection?.packedPlaces === "" && !("wantsPlaces" in keys)) {
    const isSameMove =
      stored?.streamId === answer.streamId && stored.redirection?.issuedAtMs === redirection.issuedAtMs;
    const known = isSameMove && stored.redirection?.packedPlaces;
    if (!known) return requestAnswer(endpoint, { ...keys, wantsPlaces: true }, timeoutMs, stored, onToken);
    redirection.packedPlaces = known;
  }
  if (facts) facts.deviceAheadMs = Date.now() - issuedAtMs(answer.grant);
  // The owner read its clock during the request, so a slow answer does not move a correct clock.
  if (facts?.nowMs) facts.offsetMs = facts.nowMs - Math.min(Math.max(askedAtMs, facts.nowMs), Date.now());
  answer.credential = await credentialOf(token);
  const isNewSignIn = stored && !(await endpoint.rules.continuesSignIn(stored, answer));
  return { ...answer, signedInAtMs: isNewSignIn ? askedAtMs : (stored?.signedInAtMs ?? 0) };
}
