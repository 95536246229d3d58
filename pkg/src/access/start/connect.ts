/**
 * `connect(url)`. This folder takes a page from an endpoint's URL to an open client.
 *
 * 1. This module reads the device's keys and the last user's cached answer.
 * 2. `first-answer.ts` asks the endpoint. `start-plan.ts` chooses the fresh answer, the cached one or an error.
 * 3. `start.ts` opens a client through `opener.ts`, and stores a fresh answer.
 * 4. It takes over the work that earlier pages and streams have left. `migration/` converts that of earlier releases.
 *
 * `start-guard.ts` lets a sign-out end a start at any step. Once the client is open, `../membership/` keeps its access.
 */

import type { Remuda } from "../../cbqs/page/remuda.js";
import type { ConnectOptions } from "../../cbqs/types.js";
import { abortable } from "../../common/abort.js";
import { secureUrl } from "../../common/http.js";
import { page } from "../../documents/database.js";
import { isDurable, lastUser } from "../../keys/user-store.js";
import { AccessCache } from "../cache.js";
import { provesDeletion } from "../endpoint.js";
import { requireAuthor } from "../membership/disputes.js";
import type { AccessOptions } from "../types.js";
import { deviceKeys, type MemberKeys } from "./device-keys.js";
import { firstAnswer } from "./first-answer.js";
import { Opener, storeOf, userOf } from "./opener.js";
import { type ForgetTenant, type LastVisit, Start } from "./start.js";
import type { StartGuard } from "./start-guard.js";
import { usesCookie } from "./start-plan.js";

/** The functions of an entry point that this module uses. */
interface Client extends MemberKeys {
  connect(options: ConnectOptions): Promise<Remuda>;
  forgetTenant: ForgetTenant;
}

/** Node has no `guard`, because it has no page whose user a sign-out could mean. */
export async function connectThrough(
  api: Client,
  given: string | URL,
  options: AccessOptions,
  guard?: StartGuard,
): Promise<Remuda> {
  const url = secureUrl(given, "url");
  if (url.pathname === "/") url.pathname = "/access";
  const pageStart = options.pageStart ?? { atMs: Date.now() };
  // A document repeats a failed attempt by itself, perhaps after another user has signed in.
  const isRetry = Boolean(pageStart.hasBegun);
  const firstRead = isRetry ? undefined : options.firstRead;
  const [keys, last] = await afterSessions(options, () =>
    Promise.all([deviceKeys(api, options, () => firstRead?.isRequested), lastVisit(url, options)]),
  );
  if (last) guard?.expect(last.user);
  pageStart.hasBegun = true;
  pageStart.mayBeForeign ??= usesCookie(options) && globalThis.navigator?.onLine !== false;

  const { forgetTenant } = api;
  const opener = new Opener(api.connect, url, options, keys);
  const asking = abortable(options, () =>
    firstAnswer(url, keys.publicKeys, options, last?.answer ?? null, last?.cache),
  );
  const first = await asking.catch(async (thrown) => {
    pageStart.isAnonymous ??= thrown?.code === "client/access-denied";
    await guard?.refused(thrown, last);
    throw last?.answer && thrown && provesDeletion(thrown, last.answer)
      ? await forgetTenant(opener, last.cache, thrown)
      : thrown;
  });
  const user = userOf(options, first.answer);
  if (await hasLostKeys(options, user)) return connectThrough(api, given, options, guard);
  guard?.name(user);
  const hasEarlyEdits = isRetry && !pageStart.isAnonymous && page.earlyEditors.size > 0;
  if (hasEarlyEdits && first.plan === "endpoint" && usesCookie(options) && first.answer.user !== undefined)
    await requireAuthor(pageStart, first.answer, options);
  return new Start(opener, { ...first, last, pageStart, firstRead, guard, forgetTenant }).run();
}

/** Reads while the sessions are read. It reads again if an interrupted sign-out has been finished meanwhile. */
async function afterSessions<T>({ sessions }: AccessOptions, read: () => Promise<T>): Promise<T> {
  const [ready, early] = [sessions?.ready(), read()];
  void Promise.allSettled([early]);
  await ready;
  return sessions?.hasDeleted ? read() : early;
}

/** Whether another user's sign-out may have deleted the keys that this start has sent. It then asks again. */
async function hasLostKeys(options: AccessOptions, user: string): Promise<boolean> {
  const { sessions } = options;
  const ofKeys = sessions?.of(userOf(options));
  if (!isDurable(options) || !ofKeys?.hasEnded || sessions?.of(user).hasEnded) return false;
  await ofKeys.renew();
  return true;
}

async function lastVisit(url: URL, options: AccessOptions): Promise<LastVisit | undefined> {
  if (!isDurable(options)) return undefined;
  const keyName = userOf(options);
  const row = await lastUser(storeOf(options, keyName));
  const user = row?.user ?? keyName;
  const cache = new AccessCache(storeOf(options, user), url);
  const slot = options.offline === "previous" ? "previous" : "current";
  const [answer, pages] = await Promise.all([cache.get(slot), cache.pages.list()]);
  return { user, isCertain: Boolean(row && !row.isDoubted), cache, answer, pages };
}
