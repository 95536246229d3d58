/** The server side of `connect(url)`. */

import type { Check } from "../../access/endpoint.js";
import type { AccessAnswer } from "../../access/types.js";
import type { FileErasure } from "../../cbqs/erasure-types.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { hexToBytes } from "../../common/hex.js";
import { jsonObject, readBounded } from "../../common/http.js";
import { limited } from "../../common/scheduling.js";
import { orNull } from "../../files/references.js";
import { adminError } from "../base/error.js";
import { publicKeyHex } from "../base/keys.js";
import { type AccessRequest, type Admission, checkAuthorIds } from "../members/access.js";
import { checkEraseRequest } from "../members/erase-requests.js";
import { isSameAdmission, parseToken, type RenewalToken } from "../members/renewal-token.js";
import { ownRevocations } from "../members/revocation.js";
import { resumeWithdrawal, withdraw } from "../members/withdrawals.js";
import { eraseFile } from "../owner/delete-file.js";
import { leaveOutLongPlaces } from "../records/pack-places.js";
import { lastOrderCount } from "../state/order-counts.js";
import { findCurrent, isDeletion, requireNotDeleted } from "../state/standing.js";
import { findInSets, findOpened, noteOpened } from "../streams/opened.js";
import type { StreamAdmin } from "../streams/stream.js";
import { originMatcher } from "./origins.js";

const NON_MEMBERS: Record<string, { code: string; message: string }> = {
  "admin/member-removed": { code: "member-removed", message: "You were removed from this stream." },
  "admin/member-unlisted": { code: "member-unlisted", message: "Ask the owner to add you." },
};
const MAX_BODY_BYTES = 4_096;
/** A request ends after this many runs of `authorize` that each overlapped a revocation. */
const MAX_OVERLAPS = 10;
/** The stream, generation and nonce of the grant that a client renews. It captures the stream and the member's tag. */
const RENEWS = /^([\da-f]{64})[\da-f]{32}([\da-f]{24})[\da-f]{24}$/;

/** Requests whose `authorize` revokes are repeated in turn. They would otherwise outdate each other in every run. */
const oneAtATime = limited(1);

export type Decision = Admission | "forbidden" | null | undefined | false;

/** Options of `accessHandler`: the stream to serve, and the check that admits a caller. */
export interface AccessHandlerOptions {
  /** The stream, or a function that picks it once the user is admitted. */
  stream: StreamAdmin | ((request: Request, admission: Admission) => StreamAdmin | Promise<StreamAdmin>);
  /**
   * Identifies the caller by cookie or token. It runs about once a minute for each open client, and again if another caller revokes grants during a request.
   * Null means that nobody is signed in, so an open client pauses and keeps asking. `"forbidden"` halts the client.
   * `isActive` says that the client is starting, or that its user has written since its last check. Only then should you extend the session.
   * After `"forbidden"` or fewer rights for the holder of a valid grant, the endpoint revokes the stream's grants.
   */
  authorize(request: Request, client: { isActive: boolean }): Decision | Promise<Decision>;
  /** Other origins whose pages may call the endpoint, with cookies. `https://*.example.com` allows every subdomain. */
  origins?: readonly string[];
  /** Receives failures of the server. The caller sees only their code. Defaults to `console.error`. */
  onError?(error: unknown): void;
}

export type EndpointOptions = Pick<AccessHandlerOptions, "origins" | "onError">;

export type Reply = [status: number, body: object];

/** What is known of the visitor. A failure's answer repeats it, because the page must know whose data to show and to delete. */
interface Visitor {
  user?: string | undefined;
  /** The stream of the visitor's last answer, if the owner's state has its deletion. The device then deletes its data. */
  deletedStream?: string | undefined;
}

/** A `Request` to `Response` function for Hono, Next.js, SvelteKit and similar servers. */
export function accessHandler(options: AccessHandlerOptions): (request: Request) => Promise<Response> {
  if (typeof options.authorize !== "function") throw invalid("authorize", "a function", options.authorize);
  return jsonEndpoint(options, "connect", (request, visitor) => reply(options, request, visitor));
}

/** Handles CORS, the method, the type of the body and failures. `caller` is the page's function. */
export function jsonEndpoint(
  { origins = [], onError = console.error }: EndpointOptions,
  caller: string,
  answer: (request: Request, visitor: Visitor) => Promise<Reply>,
): (request: Request) => Promise<Response> {
  const checked = async (request: Request, visitor: Visitor): Promise<Reply> => {
    if (request.method !== "POST") return refusal(405, "method", `Pass this URL to ${caller}(), which uses POST.`);
    // A form on another site cannot send this type, so it cannot add a device under the user's cookie.
    if (!request.headers.get("content-type")?.startsWith("application/json"))
      return refusal(415, "content-type", "Send application/json.");
    return answer(request, visitor);
  };
  const isAllowed = originMatcher(origins);
  return async (request) => {
    const origin = request.headers.get("origin") ?? "";
    const headers = {
      "cache-control": "no-store",
      vary: "origin",
      ...(isAllowed(origin) && {
        "access-control-allow-origin": origin,
        "access-control-allow-credentials": "true",
        "access-control-allow-headers": "authorization, content-type",
        // Without it a browser keeps a preflight for five seconds, so each renewal would take two round trips.
        "access-control-max-age": "7200",
      }),
    };
    if (request.method === "OPTIONS") return new Response(null, { status: 204, headers });
    const visitor: Visitor = {};
    const [status, body] = await checked(request, visitor).catch((thrown: unknown): Reply => {
      if (request.signal.aborted) return refusal(408, "aborted", "The request was aborted.");
      const [failed, reason] = failureReply(thrown, onError);
      return [failed, { ...reason, ...visitor }];
    });
    return Response.json(body, { status, headers });
  };
}

const MIGRATING = "The stream is moving. Try again shortly. If it has moved, the endpoint must serve the new stream.";

function failureReply(thrown: unknown, onError: (error: unknown) => void): Reply {
  const error = RemudaError.from(thrown);
  const { code, remedy } = error;
  if (isDeletion(error)) return refusal(410, "stream-deleted", "The stream was deleted.");
  if (NON_MEMBERS[code]) return [403, NON_MEMBERS[code]];
  if (code === "admin/migrating") return refusal(503, "migrating", MIGRATING);
  onError(thrown);
  return refusal(remedy === "retry" ? 503 : 500, "failed", `The access endpoint failed with ${code}. See its log.`);
}

export function refusal(status: number, code: string, message: string): Reply {
  return [status, { code, message }];
}

async function reply(options: AccessHandlerOptions, request: Request, visitor: Visitor): Promise<Reply> {
  const bytes = await readBounded(request, MAX_BODY_BYTES);
  if (!bytes) return refusal(413, "too-large", `The body exceeds ${MAX_BODY_BYTES} bytes.`);
  // `authorize` may decide just before a revocation. A grant that is signed after it would keep the revoked rights.
  let seenAtMs = 0;
  let hasRevoked = false;
  for (let overlaps = 0; overlaps < MAX_OVERLAPS; ) {
    let startMs = 0;
    const own = new Map<number, number>();
    let isOutdated = false;
    const checkAge = (latestMs: number, decidedAtMs: number): void => {
      // An `authorize` that revokes would do so again in each run, so only the revocations of others count.
      const revokedAtMs = own.get(latestMs) ?? latestMs;
      isOutdated = revokedAtMs >= startMs && revokedAtMs !== seenAtMs;
      seenAtMs = latestMs;
      if (!isOutdated) return;
      if (revokedAtMs <= decidedAtMs || own.size > 0) overlaps += 1;
      throw adminError("admin/refused", "the admission is older than a revocation");
    };
    const run = (): Promise<Reply> => {
      startMs = Date.now();
      return ownRevocations.run(own, () => admit(options, request, jsonObject(bytes), visitor, checkAge));
    };
    try {
      return await (hasRevoked ? oneAtATime(run) : run());
    } catch (thrown) {
      if (isDeletion(RemudaError.from(thrown)))
        visitor.deletedStream = await findDeleted(options.stream, parseToken(jsonObject(bytes)?.renewalToken));
      if (!isOutdated) throw thrown;
    }
    hasRevoked ||= own.size > 0;
  }
  return refusal(
    503,
    "revoking",
    "Grants were revoked during each run of `authorize`. Try again, or revoke less often.",
  );
}

async function admit(
  options: AccessHandlerOptions,
  request: Request,
  body: ReturnType<typeof jsonObject>,
  visitor: Visitor,
  checkAge: (revokedAtMs: number, decidedAtMs: number) => void,
): Promise<Reply> {
  const { stream, authorize, onError = console.error } = options;
  const token = parseToken(body?.renewalToken);
  // An earlier run for this request may have named somebody.
  visitor.user = undefined;
  const admission = await authorize(request, { isActive: isActive(body) });
  const decidedAtMs = Date.now();
  if (admission === "forbidden") {
    if (token) await withdrawForbidden(stream, token).catch(onError);
    return refusal(403, "forbidden", "You have no access to this stream.");
  }
  if (!admission) {
    const [, streamId = "", tag = ""] = RENEWS.exec(String(body?.renews)) ?? [];
    const latest = await findStream(stream, streamId);
    if (latest) await requireNotRemoved(latest, tag);
    return refusal(401, "unauthorized", "The token or cookie is missing or was not accepted.");
  }
  visitor.user = admission.user;
  request.signal.throwIfAborted();
  const admin = await (typeof stream === "function" ? stream(request, admission) : stream);
  if (token && body?.isCheck) return [200, await check(admin, token, admission)];
  if (token && body?.hasLostRights) await withdrawReduced(await admin.latest(), token, admission);
  const hash = body?.eraseFile;
  if (hash !== undefined && (typeof hash !== "string" || !/^[\da-f]{64}$/.test(hash)))
    return refusal(400, "invalid-hash", "`eraseFile` must be the hash of a file.");
  const erase = orNull(() => checkEraseRequest(body?.erase));
  if (erase === null) return refusal(400, "invalid-erase", "`erase` must name a stream, a lane and perhaps a message.");
  let keys: { holderKey: string; memberKey: string; authorIds: string[] };
  try {
    keys = {
      holderKey: publicKeyHex(body?.holderKey as string, "holderKey"),
      memberKey: publicKeyHex(body?.memberKey as string, "memberKey"),
      authorIds: checkAuthorIds(body?.authorIds),
    };
    await admin.owner.chain.platform.use((wasm) => [
      wasm.checkHolderKey(keys.holderKey),
      wasm.checkMemberKey(keys.memberKey),
    ]);
  } catch (thrown) {
    const { details, meaning } = RemudaError.from(thrown);
    return refusal(400, "invalid-key", details ?? meaning);
  }
  const asked: AccessRequest = {
    ...admission,
    ...keys,
    erase,
    envelopes: body?.envelopes !== false,
    signal: request.signal,
    checkAge: (revokedAtMs) => checkAge(revokedAtMs, decidedAtMs),
  };
  const answer = await admin.access(asked);
  noteOpened(admin, answer.streamId);
  if (body?.wantsPlaces !== true) leaveOutLongPlaces(answer);
  if (hash !== undefined) answer.fileErasure = await eraseFor(admin, answer, hash, body?.renews);
  // A page reaches a `node` of its own origin whatever its `connect-src` is, which need not hold for the provider's `--url`.
  const { node } = admin.owner.chain;
  if (new URL(node).origin === request.headers.get("origin")) answer.node = node;
  return [200, answer];
}

function isActive(body: ReturnType<typeof jsonObject>): boolean {
  const isOfOpenClient = Boolean(body?.isCheck || body?.renews);
  return !isOfOpenClient || body?.hasWritten === true;
}

/** Finds the stream of a visitor whom `authorize` has not admitted, unless it has been replaced. */
async function findStream(stream: AccessHandlerOptions["stream"], streamId: string): Promise<StreamAdmin | null> {
  const known = typeof stream === "function" ? findOpened(streamId) : stream;
  const latest = await known?.latest();
  return latest?.streamId === streamId ? latest : null;
}

async function withdrawForbidden(stream: AccessHandlerOptions["stream"], token: RenewalToken): Promise<void> {
  const owner = (await findStream(stream, token.streamId))?.owner ?? (await findInSets(token));
  if (owner) await withdraw(owner, token);
}

/** Only the client has both lists of lanes, so it says whether the change is a loss. */
async function withdrawReduced({ owner }: StreamAdmin, token: RenewalToken, admission: Admission): Promise<void> {
  const isOwn = token.tag === (await owner.memberTag(admission.user));
  if (isOwn && !(await isSameAdmission(owner, token, admission))) await withdraw(owner, token);
}

/** Every open client asks this each minute, so it signs nothing and does not ask the provider. */
async function check(admin: StreamAdmin, token: RenewalToken, admission: Admission): Promise<Check> {
  const { streamId, owner } = admin.streamId === token.streamId ? admin : await admin.latest();
  await resumeWithdrawal(streamId);
  const isCurrent = streamId === token.streamId && (await isSameAdmission(owner, token, admission));
  return { isCurrent, erasures: lastOrderCount(streamId) };
}

/** A deletion that only the provider claims does not count. */
async function findDeleted(
  stream: AccessHandlerOptions["stream"],
  token: RenewalToken | null,
): Promise<string | undefined> {
  if (!token) return undefined;
  const owner =
    (typeof stream === "function" ? findOpened(token.streamId) : stream)?.owner ?? (await findInSets(token));
  const current = owner && (await findCurrent(owner.directory, token.streamId));
  return current?.state.life.phase === "deleted" ? token.streamId : undefined;
}

/** Only the user and the stream of the page's own grant count, because its cookie may have become another's. */
async function eraseFor(admin: StreamAdmin, answer: AccessAnswer, hash: string, renews: unknown): Promise<FileErasure> {
  const { owner } = await admin.latest();
  const [, streamId, tag] = RENEWS.exec(String(renews)) ?? [];
  const isOwnSeat =
    streamId === answer.streamId &&
    streamId === owner.streamId &&
    tag === (await owner.memberTag(answer.user as string));
  return isOwnSeat ? eraseFile(owner, hash, hexToBytes(answer.grant), tag) : "denied";
}

/** An application often stops knowing a user whom it has removed. Only a holder of that user's grant knows the tag. */
async function requireNotRemoved({ owner, state }: StreamAdmin, tag: string): Promise<void> {
  const stored = await state.load();
  requireNotDeleted(stored);
  const { members, isStale, isDoubted } = stored;
  // Stale state may lack a readmission.
  if (isStale || isDoubted) return;
  const tags = await Promise.all(members.filter((it) => it.isRemoved).map(({ user }) => owner.memberTag(user)));
  if (tags.includes(tag)) throw adminError("admin/member-removed");
}
