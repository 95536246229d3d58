/**
 * The rules for the first access request, which is answered before any WebAssembly has loaded.
 * They are a copy of `remuda::access::rules` and `remuda::membership::evidence`. `vectors/access.json` holds both to one table.
 */

import type { AccessReply, Admission, ReplyVerdict } from "../cbqs/access-rules.js";
import { hasLostRights } from "../cbqs/page/access.js";
import { hexToBytes } from "../common/hex.js";
import { generationOf } from "./own-grant.js";
import type { AccessAnswer } from "./types.js";

/** A route that has moved gives these refusals itself, each with a `code`. */
const OWN_REFUSALS = [401, 403, 408, 410, 429];
/** A page that is drawn by a script has no password field yet. These words can only confirm a refusal. */
const SIGN_IN_ADDRESS = /\b(log.?[io]n|sign.?[io]n|o?auth2?|authorize|sso|saml)\b/i;
const ID = /^[0-9a-f]{64}$/;
const HEX = /^[0-9a-f]+$/;
const TEXTS = { context: HEX, streamId: ID, class: /^(fast|standard)$/, providerKey: ID, node: /./, grant: HEX };

/** Undefined unless a redirect has led to another page. Each successful answer of the route has `field`. */
export function classifyRedirect(
  { status, body, redirect }: Pick<AccessReply, "status" | "body" | "redirect">,
  field: string,
): "outage" | "redirected" | undefined {
  if (!redirect || body?.[field] !== undefined || (body?.code && OWN_REFUSALS.includes(status))) return undefined;
  const isSignInPage =
    status === 401 || /type=.?password/i.test(redirect.page) || SIGN_IN_ADDRESS.test(redirect.address);
  return status >= 500 || (redirect.isTokenKnown && !isSignInPage) ? "outage" : "redirected";
}

export function classify(reply: AccessReply): ReplyVerdict {
  const { status, body, isHtml, isLocal } = reply;
  const redirected = classifyRedirect(reply, "grant");
  if (redirected) return { kind: redirected };
  if (status === 401) return { kind: "signed-out" };
  // A 403 page of HTML comes from a proxy, and says nothing about the user.
  if (status === 403 && !isHtml) return { kind: "forbidden" };
  if (status === 410 && body?.code === "stream-deleted") return { kind: "deleted" };
  if (status >= 500 || [403, 408, 429].includes(status)) return { kind: "outage" };
  if (status >= 300) return { kind: "invalid" };
  if (!isLocal && matches(body?.node, /^http:/)) return { kind: "private-node" };
  const wrongMember = findWrongMember(body);
  return wrongMember ? { kind: "invalid", wrongMember } : { kind: "answer" };
}

function findWrongMember(body: AccessReply["body"]): string | undefined {
  if (body?.version !== 1) return "version";
  const [wrong] = Object.entries(TEXTS).find(([name, pattern]) => !matches(body[name], pattern)) ?? [];
  const keys = body.dataKeys ?? [];
  const hasValidKeys =
    Array.isArray(keys) && keys.every((it) => matches(it?.generation, /^\d+$/) && matches(it.key, ID));
  return wrong ?? (hasValidKeys ? undefined : "dataKeys");
}

function matches(value: unknown, pattern: RegExp): boolean {
  return typeof value === "string" && pattern.test(value);
}

/** A start may have another user, stream or rights than the last one, so it tells only the two cases that it acts on. */
export function admit(stored: AccessAnswer, fresh: AccessAnswer): Admission | undefined {
  if (stored.user !== fresh.user || stored.streamId !== fresh.streamId) return undefined;
  if (newestKey(fresh) < newestKey(stored)) return "rolled-back";
  // A later generation has voided the stored grant already.
  const isValid = generationOf(stored.grant) === generationOf(fresh.grant);
  return isValid && hasLostRights(hexToBytes(stored.grant), hexToBytes(fresh.grant)) ? "fewer-rights" : undefined;
}

/** False after another user, another `sessionId`, or a 401 after which the same `sessionId` has not returned. */
export function continuesSignIn({ user, signIn, isSignedOut }: AccessAnswer, fresh: AccessAnswer): boolean {
  if (user !== fresh.user) return false;
  return signIn && signIn.name === fresh.signIn?.name ? signIn.digest === fresh.signIn?.digest : !isSignedOut;
}

/** Whether a client may start its next worker with an answer that another tab has stored. */
export function isNotOlder(known: AccessAnswer, stored: AccessAnswer): boolean {
  const isSameSeat = known.user === stored.user && known.streamId === stored.streamId;
  return isSameSeat && newestKey(stored) >= newestKey(known) && generationOf(stored.grant) >= generationOf(known.grant);
}

function newestKey({ dataKeys }: AccessAnswer): number {
  return (dataKeys ?? []).reduce((newest, { generation }) => Math.max(newest, Number(generation)), -1);
}
