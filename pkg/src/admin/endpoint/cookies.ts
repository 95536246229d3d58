/** Describes a request's cookies, so that a page which started offline can tell whether they have changed since. */

import type { CookieDigest } from "../../access/types.js";
import { invalid } from "../../common/arguments.js";
import { digest } from "../../common/digest.js";
import type { Admission } from "../members/access.js";
import type { Owner } from "../owner/owner.js";

/** Undefined if the request has other credentials. */
export async function cookieDigests(
  owner: Owner,
  { headers }: Request,
  { user, sessionId }: Admission,
): Promise<CookieDigest[] | undefined> {
  const keyed = (...parts: string[]): Promise<string> =>
    owner.keyedDigest(`remuda/cookie-digest/v1\n${JSON.stringify([user, ...parts])}`);
  if (sessionId !== undefined) {
    // The value may be a secret, so only its type is shown.
    if (typeof sessionId !== "string" || !sessionId) throw invalid("sessionId", "a non-empty string", typeof sessionId);
    return [{ name: await keyed(), digest: await keyed("session", sessionId), mayRecur: false }];
  }
  if (headers.has("authorization")) return undefined;
  // A script can add its guess as a second cookie of the same name. One digest for both tells it nothing.
  const byName = new Map<string, string[]>();
  for (const pair of pairsOf(headers)) {
    const [name = "", value = name] = pair.split(/=(.*)/s);
    byName.set(name, [...(byName.get(name) ?? []), value]);
  }
  const describe = async ([name, values]: [string, string[]]): Promise<CookieDigest> => ({
    name: await digest(name),
    digest: await keyed("cookie", name, ...values),
    mayRecur: values.some((value) => namesUser(value, user)),
  });
  return Promise.all([...byName].map(describe));
}

/**
 * The user whom `authorize` names with only the cookies whose names have these digests.
 * Null if it names that user without any cookie too, because the cookies then show nothing.
 */
export async function userOfCookies(
  request: Request,
  names: unknown[],
  authorize: (request: Request) => unknown,
): Promise<string | null> {
  const userOf = async (pairs: string[]): Promise<string | null> => {
    const headers = new Headers(request.headers);
    headers.set("cookie", pairs.join("; "));
    // An `authorize` may throw for a missing cookie.
    const [decision] = await Promise.allSettled([
      (async () => authorize(new Request(request.url, { method: request.method, headers })))(),
    ]);
    return (decision.status === "fulfilled" && (decision.value as Admission | null)?.user) || null;
  };
  const kept: string[] = [];
  for (const pair of pairsOf(request.headers))
    if (names.includes(await digest(pair.replace(/=.*/s, "")))) kept.push(pair);
  const user = await userOf(kept);
  return user !== null && user !== (await userOf([])) ? user : null;
}

function pairsOf(headers: Headers): string[] {
  return headers.get("cookie")?.split(/; */).filter(Boolean) ?? [];
}

/** A cookie that holds the user's id, as text or in Base64, can have the same value after another sign-in. */
function namesUser(value: string, user: string): boolean {
  const text = new URLSearchParams(`value=${value.replaceAll("&", "%26").replaceAll("+", "%2B")}`).get("value") ?? "";
  const words = (of: string): string => ` ${of.replace(/[^\p{L}\p{N}]+/gu, " ").trim()} `;
  return [text, ...text.split(/[.:|]/).map(fromBase64)].some((it) => words(it).includes(words(user)));
}

/** Empty unless `part` is Base64 of text. */
function fromBase64(part: string): string {
  try {
    const bytes = Uint8Array.from(atob(part.replaceAll("-", "+").replaceAll("_", "/")), (it) => it.charCodeAt(0));
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return "";
  }
}
