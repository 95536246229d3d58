/** Decides whether the token or cookies with which a page started belong to the user whom the endpoint names later. */

import { digest } from "../common/digest.js";
import { credentialOf } from "./credential.js";
import type { AccessAnswer, CookieDigest, PageStart } from "./types.js";

/** What a page knew about its credentials when it started. */
export interface StartCredentials {
  /** The digest of its token's subject. */
  subject?: string | undefined;
  /** The digests of the cookies that it could read. */
  readable: string[];
  /** The cookies with which the endpoint had last confirmed a user. */
  confirmed: CookieDigest[];
}

function digestsOf(cookies = ""): Promise<string[]> {
  return Promise.all(cookies.split("; ").map(digest));
}

export async function startCredentials({ token, cookie, confirmed = [] }: PageStart): Promise<StartCredentials> {
  return { subject: (await credentialOf(token))?.[1], readable: await digestsOf(cookie), confirmed };
}

/** Only the owner can compute the digests of an answer. The page replaces those of the cookies that it can read by its own. */
export async function withReadable(cookies: CookieDigest[], readable = ""): Promise<CookieDigest[]> {
  const [names, digests] = [await digestsOf(readable.replace(/=[^;]*/g, "")), await digestsOf(readable)];
  return cookies.map((it) => ({ ...it, digest: digests[names.indexOf(`${it.name}`)] ?? it.digest }));
}

/**
 * Whether the page started with the token, or all the cookies, of a request that the endpoint has confirmed.
 * The page either read a cookie at its start, or the endpoint saw it both before and after. `answer` must be fresh.
 * If only some cookies are unchanged, `userOfCookies` asks the endpoint whom those alone sign in.
 */
export async function isSameSignIn(
  start: StartCredentials,
  { user, credential, cookies }: AccessAnswer,
  userOfCookies: (names: string[]) => Promise<unknown>,
): Promise<boolean> {
  const { subject, readable, confirmed } = start;
  if (subject) return subject === credential?.[1];
  if (!cookies) return false;
  const readableNow = await digestsOf(globalThis.document?.cookie);
  const wasPresent = ({ digest, mayRecur }: CookieDigest): boolean =>
    readable.includes(digest) ||
    (!mayRecur &&
      !readableNow.includes(digest) &&
      [confirmed, cookies].every((list) => list.some((it) => it.digest === digest)));
  if (cookies.every(wasPresent) || (confirmed.length > 0 && confirmed.every(wasPresent))) return true;
  const unchanged = cookies.filter(wasPresent).flatMap(({ name }) => name ?? []);
  return unchanged.length > 0 && user !== undefined && (await userOfCookies(unchanged)) === user;
}

/** Whether two answers were given for the same token or cookies, which no later sign-in can have again. */
export function continuesSignIn(before: AccessAnswer, after: AccessAnswer): boolean {
  if (before.user !== after.user) return false;
  if (before.credential && before.credential[0] === after.credential?.[0]) return true;
  const isKept = ({ digest, mayRecur }: CookieDigest): boolean =>
    !mayRecur && Boolean(after.cookies?.some((it) => it.digest === digest));
  return Boolean(before.cookies?.every(isKept) && (before.cookies.length > 0 || after.cookies?.length === 0));
}
