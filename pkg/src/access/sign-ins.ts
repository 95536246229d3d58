/**
 * Signs that the cookie has changed hands while an unconfirmed page was open. The endpoint's answer then does not say who
 * made the page's changes. Each sign replaces a stored mark, so a page that was frozen meanwhile still finds it.
 */
import type { AccessCache } from "./cache.js";

/** A `sign-in` has certainly happened. Another `page` has started, as it does after a sign-in, but also without one. */
export type Sign = "sign-in" | "page";

export type Marks = Record<Sign, string | undefined> & {
  /** Whether a cookie that scripts can read has the user's name as its value. */
  isNamed: boolean;
};

export function noteSign({ signs }: AccessCache, sign: Sign): Promise<void> {
  return signs.put(sign, { version: 1, mark: crypto.randomUUID() });
}

export async function readMarks({ signs }: AccessCache, user: string | undefined): Promise<Marks> {
  const read = async (sign: Sign): Promise<string | undefined> => (await signs.get<{ mark: string }>(sign))?.mark;
  const isNamed = isNamedByCookie(user);
  return { "sign-in": await read("sign-in"), page: await read("page"), isNamed };
}

export function isNamedByCookie(user = ""): boolean {
  const values = globalThis.document?.cookie?.split("; ").map((pair) => pair.slice(pair.indexOf("=") + 1)) ?? [];
  return values.includes(user) || values.includes(encodeURIComponent(user));
}

/** The strongest sign between two readings. */
export function signBetween(before: Marks, now: Marks): Sign | undefined {
  if (before["sign-in"] !== now["sign-in"] || before.isNamed !== now.isNamed) return "sign-in";
  return before.page === now.page ? undefined : "page";
}
