/**
 * The HTTP client for signed requests to the provider's store. Pages, workers and the owner all send through it.
 * `spec/SNAPSHOTS.md` of the repository has the format and the statuses.
 */
import { abortable } from "../../common/abort.js";
import { describe } from "../../common/common-error.js";
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex } from "../../common/hex.js";
import { isRedirect, readBounded } from "../../common/http.js";
import { AWAITED_MS, pacedFetch, requestedPauseMs } from "../../common/retry-after.js";
import { WorkerError } from "../../common/worker-error.js";
import { TimeLimit } from "./time-limit.js";

export const MAX_SNAPSHOT_BYTES = 64 << 20;
const MAX_RESPONSE_BYTES = 320 << 20;
const MAX_REFUSAL_BYTES = 64 << 10;
const MAX_CAUSE_LENGTH = 300;
const SILENCE_MS = 20_000;
const MAX_PAUSES = 10;
/** A proxy is unlikely to refuse a smaller body for its size. */
const LARGE_BODY_BYTES = 16 << 10;

/** Part of the cause of a 401 after which the renewal has failed. */
export const NOT_RENEWED = "the grant was not renewed";
/** Refusals that a repetition does not change. */
export const REFUSED = [400, 403, 413, 507];
/** Answers that every node would give. After any other, the next node is tried. */
const FINAL = [200, 409, 410, ...REFUSED];

/** The sender of signed requests. */
export interface StoreAccess {
  nodes: string[];
  streamId: string;
  /** Throws `client/no-session` while the grant has run out. */
  grant(signal: AbortSignal): Promise<Uint8Array>;
  sign(digest: Uint8Array): Promise<Uint8Array>;
  /** The provider's time. */
  nowMs(): number;
  /** Starts a read of the chain, which has the provider's time and shows a revocation. */
  relearnClock?(): void;
  /** Resolves once `grant` gives a new grant. */
  renew?: (() => Promise<void>) | undefined;
  /** Whether the sender has an open connection to the provider. */
  isConnected?(): boolean;
}

export interface RequestLimits {
  signal: AbortSignal | undefined;
  /** The longest answer. */
  maxBytes: number;
  /** The longest silence. An answer that keeps arriving never times out. */
  timeoutMs: number;
}

export interface RequestOptions extends Partial<RequestLimits> {
  /** The SHA-256 of the body, if the caller has it. The provider refuses a wrong one. */
  bodyHash?: Uint8Array | undefined;
}

export interface Answer {
  /** Zero if no usable answer came. */
  status: number;
  bytes: Uint8Array;
  headers?: Headers;
  /** Describes a failure. */
  cause: string;
}

export function unanswered(cause: string): Answer {
  return { status: 0, bytes: new Uint8Array(), cause };
}

function asksForShortPause({ status, headers }: Answer): boolean {
  const pauseMs = requestedPauseMs(headers);
  return status === 429 && pauseMs > 0 && pauseMs <= AWAITED_MS;
}

/**
 * Like `post`, but waits out the short pauses of a rate limit.
 * Throws `client/snapshot-store` or `client/snapshot-refused` unless the status is 200.
 */
export async function request(access: StoreAccess, route: string, body: Uint8Array | string): Promise<Uint8Array> {
  const encoded = typeof body === "string" ? new TextEncoder().encode(body) : body;
  let answer = await post(access, route, encoded);
  // `pacedFetch` waits for the end of the pause.
  for (let pauses = 0; pauses < MAX_PAUSES && asksForShortPause(answer); pauses++)
    answer = await post(access, route, encoded);
  const { status, bytes, cause } = answer;
  if (status === 200) return bytes;
  throw WorkerError.client(REFUSED.includes(status) ? "client/snapshot-refused" : "client/snapshot-store", cause);
}

/**
 * Posts to a route under `/snapshots/STREAM`. After a 401 it renews the grant, and repeats the request once.
 * Throws the reason of `signal`, and the errors of `grant` and `sign`.
 */
export async function post(
  access: StoreAccess,
  route: string,
  body: Uint8Array,
  { signal, maxBytes = MAX_RESPONSE_BYTES, timeoutMs = SILENCE_MS, bodyHash }: RequestOptions = {},
): Promise<Answer> {
  const limits = { signal, maxBytes, timeoutMs };
  const path = `/snapshots/${access.streamId}/${route}`;
  const currentGrant = (): Promise<Uint8Array> => TimeLimit.run(limits, (limit) => access.grant(limit.signal));
  const send = async (grant: Uint8Array): Promise<Answer> =>
    askNodes(access, path, await withProof(access, grant, path, body, bodyHash), limits);

  const grant = await currentGrant();
  const answer = await send(grant);
  if (answer.status === 401 || answer.status === 403) access.relearnClock?.();
  const { renew } = access;
  if (answer.status !== 401 || !renew) return answer;

  // The client may have renewed its grant while the request was on its way.
  const latest = await currentGrant();
  if (bytesToHex(latest) !== bytesToHex(grant)) return send(latest);
  try {
    await TimeLimit.run(limits, (limit) => abortable(limit, renew));
  } catch (thrown) {
    signal?.throwIfAborted();
    return { ...answer, cause: `${answer.cause}; ${NOT_RENEWED}: ${describe(thrown)}` };
  }
  return send(await currentGrant());
}

async function askNodes(
  access: StoreAccess,
  path: string,
  body: Uint8Array<ArrayBuffer>,
  limits: RequestLimits,
): Promise<Answer> {
  const isConnected = (): boolean => access.isConnected?.() ?? false;
  let failure = unanswered("the client has no `node`");
  for (const node of access.nodes) {
    const answer = await TimeLimit.run(limits, (limit) => {
      limit.allowUpload(body.length, isConnected);
      return exchange(node.replace(/\/+$/, "") + path, body, limits.maxBytes, limit);
    }).catch((thrown: unknown) => {
      limits.signal?.throwIfAborted();
      // A browser hides a refusal that lacks CORS headers, and a proxy may reset the upload instead of answering.
      const mayBeRefused = thrown instanceof TypeError && body.length > LARGE_BODY_BYTES && isConnected();
      return unanswered(mayBeRefused ? `${thrown}; ${bodyLimitAdvice(body.length)}` : String(thrown));
    });
    answer.cause = `${node}: ${answer.cause}`;
    if (FINAL.includes(answer.status)) return answer;
    // Another node's outage must not hide that the grant needs a renewal.
    if (failure.status !== 401) failure = answer;
  }
  return failure;
}

/** Common firewall rules refuse a body without a type. `text/plain` needs no CORS preflight. */
const STORE_REQUEST: RequestInit = {
  method: "POST",
  headers: { "content-type": "text/plain" },
  credentials: "omit",
  redirect: "manual",
};

async function exchange(
  url: string,
  body: Uint8Array<ArrayBuffer>,
  maxBytes: number,
  limit: TimeLimit,
): Promise<Answer> {
  const { signal } = limit;
  const response = await pacedFetch(url, { ...STORE_REQUEST, body, signal });
  const { ok, status, headers } = response;
  limit.restart();
  const bytes = await readBounded(response, ok ? maxBytes : MAX_REFUSAL_BYTES, () => limit.restart());
  if (isRedirect(response))
    return unanswered("it redirects, perhaps to a sign-in page; the proxy must forward /snapshots to the provider");
  if (!ok) return { status, bytes: new Uint8Array(), headers, cause: refusalCause(status, bytes, body.length) };
  if (!bytes) return unanswered(`the answer is too long: it exceeds ${maxBytes} bytes`);
  return { status, bytes, headers, cause: `HTTP ${status}` };
}

/** The provider explains a refusal in its body. A proxy sends a page, whose title has the reason. */
function refusalCause(status: number, answer: Uint8Array | null, sentBytes: number): string {
  const text = answer ? new TextDecoder().decode(answer) : "an answer that is too long";
  const reason = /<title>([^<]*)/i.exec(text)?.[1] ?? text;
  const cause = `HTTP ${status}, ${reason.trim().slice(0, MAX_CAUSE_LENGTH)}`;
  return status === 413 ? `${cause}; the request is too large, so ${bodyLimitAdvice(sentBytes)}` : cause;
}

function bodyLimitAdvice(bytes: number): string {
  return `check that every proxy accepts a body of ${bytes} bytes`;
}

/** The signature covers the path without its query. */
async function withProof(
  access: StoreAccess,
  grant: Uint8Array,
  path: string,
  body: Uint8Array,
  bodyHash: Uint8Array | undefined,
): Promise<Uint8Array<ArrayBuffer>> {
  const hash = bodyHash ?? (await sha256(body));
  const time = u64(access.nowMs());
  const line = `remuda/snapshots/v1\nPOST ${path.replace(/\?.*/, "")}\n`;
  const digest = await sha256(new TextEncoder().encode(line), time, hash);
  return concatenate([u64(grant.length).subarray(4), grant, time, hash, await access.sign(digest), body]);
}

async function sha256(...parts: Uint8Array[]): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", concatenate(parts)));
}

function u64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value));
  return bytes;
}
