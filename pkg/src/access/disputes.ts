/** Decides whether the changes of an unconfirmed page are those of the user whom the endpoint names. */

import { RemudaError } from "../common/error.js";
import { page as thisPage } from "../documents/database.js";
import { disputedError } from "../documents/error.js";
import { askInDialog } from "./ask-user.js";
import { userOfCookies } from "./endpoint.js";
import type { HeldPage } from "./held-pages.js";
import type { Settling } from "./settler.js";
import { isSameSignIn, startCredentials } from "./sign-in.js";
import type { AccessAnswer, AccessOptions, PageStart } from "./types.js";

/** Whether the user of a fresh answer counts as the author of a page's changes. */
export async function isAuthor(held: HeldPage, answer: AccessAnswer, { cache, options }: Settling): Promise<boolean> {
  const { user, isKnown, isContested, credentials, verdict } = held;
  if (user !== answer.user || verdict === "discard") return false;
  if (isKnown) return true;
  // Two users without any cookie have differed by something that the page cannot see.
  if (isContested && !credentials.subject && answer.cookies?.length === 0) return false;
  // If the last user's cookies return after another user's visit, they say nothing about the time between.
  const start = isContested ? { ...credentials, confirmed: [] } : credentials;
  return isSameSignIn(start, answer, (names) => userOfCookies(new URL(cache.pages.url), options, names));
}

/** Throws unless the user of `answer` has made the edits that a page took while its attempts to connect failed. */
export async function requireAuthor(
  url: URL,
  start: PageStart,
  answer: AccessAnswer,
  options: AccessOptions,
): Promise<void> {
  if (await isSameSignIn(await startCredentials(start), answer, (names) => userOfCookies(url, options, names))) return;
  const { onDisputed = askInDialog } = options;
  requireClaim(await onDisputed({ sinceMs: start.atMs, appends: 0, documents: thisPage.earlyEditors.size }));
}

/** Throws unless the user has answered that an open page's changes are theirs. */
export function requireClaim(isOwn: unknown): void {
  if (isOwn === false) throw RemudaError.client("client/user-changed", "the user has disowned this page's changes");
  if (isOwn !== true) throw disputedError();
}
