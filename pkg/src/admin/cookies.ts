/** Describes a request's cookies, so that a page which started offline can tell whether they have changed since. */
import { digest } from "../access/credential.js";
import type { CookieDigest } from "../access/types.js";
import { invalid } from "../common/arguments.js";
import type { Admission } from "./access.js";

/** Undefined if the request has other credentials. */
export async function cookieDigests(
  { headers }: Request,
  { user, sessionId }: Admission,
): Promise<CookieDigest[] | undefined> {
  if (sessionId !== undefined) {
    // The value may be a secret, so only its type is shown.
    if (typeof sessionId !== "string" || !sessionId) throw invalid("sessionId", "a non-empty string", typeof sessionId);
    return [{ digest: await digest(`session\n${sessionId}`), mayRecur: false }];
  }
  if (headers.has("authorization")) return undefined;
  const pairs = headers.get("cookie")?.split(/; */) ?? [];
  const describe = async (pair: string): Promise<CookieDigest> => ({
    digest: await digest(pair),
    mayRecur: namesUser(pair.slice(pair.indexOf("=") + 1), user),
  });
  return Promise.all(pairs.filter(Boolean).map(describe));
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
