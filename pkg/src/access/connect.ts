/** `connect(url)`: turns the answer of an access endpoint into the options of a client. */

import type { Remuda } from "../cbqs/remuda.js";
import { newHold } from "../cbqs/session.js";
import type { ConnectOptions } from "../cbqs/types.js";
import { abortable } from "../common/abort.js";
import { digest } from "../common/digest.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { isLoopback, secureUrl } from "../common/http.js";
import type { KeyOptions } from "../common/profile.js";
import { page } from "../documents/database.js";
import type { MemberKey } from "../keys/agreement.js";
import { generateHolderKey, type HolderKey, holderKey } from "../keys/holder-key.js";
import { isDurable, UserStore } from "../keys/user-store.js";
import { checkAuthors, type Endpoint } from "./authors.js";
import { AccessCache, lastUser, partitionsOf, setLastUser } from "./cache.js";
import { deviceKey } from "./device-keys.js";
import { contest, requireAuthor, type Settling, sendAllLeft, watchClosedPages } from "./disputes.js";
import { requestAccess, TIMEOUT_MS } from "./endpoint.js";
import { firstAnswer, ownership } from "./first-answer.js";
import { HeldChanges } from "./held-changes.js";
import { heldPages, isSetAside } from "./held-rows.js";
import { renewalTagOf, termsOf } from "./own-grant.js";
import { dataKeysOf, Renewal, storeAnswer } from "./renewal.js";
import type { AccessAnswer, AccessOptions, FormerAnswer } from "./types.js";

/** The functions of an entry point that this module uses. */
interface Client {
  connect(options: ConnectOptions): Promise<Remuda>;
  memberKey(name: string, options: KeyOptions): Promise<MemberKey>;
  generateMemberKey(): Promise<MemberKey>;
}

/**
 * Only `connect` itself runs this large module, so it downloads with the client and not before the first text.
 * A start waits for it only if it must, because Rollup 4.30 deadlocks when a top-level `await connect()` does.
 */
function loadFollow(): Promise<typeof import("./follow.js")> {
  return import("./follow.js").catch((thrown: unknown) => {
    throw RemudaError.client("client/no-worker", String(thrown), thrown);
  });
}

export async function connectThrough(api: Client, given: string | URL, options: AccessOptions): Promise<Remuda> {
  const url = secureUrl(given, "url");
  if (url.pathname === "/") url.pathname = "/access";
  const { database = "remuda", user: keyName = "default", storage, profile } = options;
  const start = options.pageStart ?? { atMs: Date.now() };
  const storeOf = (user: string): UserStore => new UserStore({ database, user, storage }, profile);
  const cacheOf = (user: string): AccessCache => new AccessCache(storeOf(user), url);
  // A document repeats a failed attempt by itself, perhaps after another user has signed in.
  const isRetry = Boolean(start.confirmed);
  const firstRead = isRetry ? undefined : options.firstRead;
  const isUrgent = firstRead?.isRequested;
  const durable = isDurable(options)
    ? {
        holder: deviceKey<HolderKey>((onAdded) => holderKey(keyName, { profile, onAdded }), isUrgent),
        member: deviceKey<MemberKey>((onAdded) => api.memberKey(keyName, { profile, onAdded }), isUrgent),
      }
    : null;
  const [holder, memberKey, cached] = await Promise.all(
    durable
      ? [
          durable.holder.early,
          durable.member.early,
          lastUser(storeOf(keyName)).then((user = keyName) =>
            cacheOf(user).get(options.offline === "previous" ? "previous" : "current"),
          ),
        ]
      : [generateHolderKey(), api.generateMemberKey(), null],
  );
  start.confirmed ??= cached?.cookies ?? [];
  const keys = { holderKey: bytesToHex(holder.publicKey), memberKey: bytesToHex(memberKey.publicKey) };
  const userOf = (answer: AccessAnswer): string => options.user ?? answer.user ?? keyName;
  const urlId = await digest(url.href);
  const partition = `\n${urlId}`;
  const optionsOf = (answer: AccessAnswer): ConnectOptions => ({
    ...streamOptions(url, answer, options),
    signer: holder.privateKey,
    keyName,
  });
  let held: HeldChanges | undefined;
  const open = async (
    answer: AccessAnswer,
    more: Partial<ConnectOptions>,
    isHeld: boolean,
    endpoint?: Endpoint,
  ): Promise<Remuda> => {
    // The first reader needs none of these, so the client is created before them and opens after them.
    const delay = async (): Promise<void> => {
      const waits = [(options as Partial<ConnectOptions>).delay?.(), durable?.holder.stored, durable?.member.stored];
      await Promise.all(waits);
      // A later start may need it offline, or after a deploy. That start reports a failure.
      if (endpoint && !isHeld) void Promise.allSettled([loadFollow()]);
    };
    const cache = cacheOf(userOf(answer));
    const left = isHeld && (await heldPages(cache));
    const hold = left
      ? newHold(
          true,
          left.flatMap(([name, row]) => (isSetAside(row) ? [name] : [])),
        )
      : undefined;
    const base = { ...optionsOf(answer), hold, delay, ...more };
    const partitions = partitionsOf(storeOf(userOf(answer)));
    const openApart = (): Promise<Remuda> => api.connect({ ...base, partition });
    const openShared = async (): Promise<Remuda> =>
      api
        .connect({ ...base, route: [answer.streamId, urlId, await digest(termsOf(answer.grant))] })
        .catch(async (thrown) => {
          if (thrown?.code !== "client/route-conflict") throw thrown;
          await partitions.put(partition, { version: 1 });
          return openApart();
        });
    const isApart = await partitions.get(partition);
    const remuda = await (isApart ? openApart() : isDurable(options) && endpoint ? openShared() : api.connect(base));
    if (answer.authors) checkAuthors(remuda, answer, holder.privateKey, endpoint);
    if (hold) {
      // A function may have given no token.
      const isKnown = options.token ? options.user || profile || !answer.user : !hidesUser(answer);
      held = await HeldChanges.open(settlingOf(remuda, answer, cache), hold, isKnown ? undefined : start).catch(
        async (thrown) => {
          await remuda.close();
          throw RemudaError.from(thrown);
        },
      );
      if (endpoint) endpoint.renewal.held = held;
    }
    return remuda;
  };
  const readChain = (): Promise<never> => Promise.reject(new Error("This client was opened with `offline`."));
  // These may open after `connect` has resolved, so its signal does not apply.
  const background = { isBackground: true, signal: new AbortController().signal };
  const openOffline = (answer: AccessAnswer): Promise<Remuda> => open(answer, { ...background, readChain }, false);
  const settlingOf = (remuda: Remuda, answer: AccessAnswer, cache: AccessCache): Settling => ({
    ...{ remuda, answer, cache, options, openOffline },
    report: reporter(remuda),
  });
  // Only a cookie hides from the page who is signed in. Node has none.
  const usesCookie = !options.token && !options.user && !profile && options.credentials !== "omit";
  start.mayBeForeign ??= usesCookie && globalThis.navigator?.onLine !== false;
  // An endpoint that names no user, such as that of `remuda dev`, has only one.
  const hidesUser = ({ user }: AccessAnswer): boolean => usesCookie && user !== undefined;

  /** Moves what earlier streams and closed pages have left. */
  const follow = async (remuda: Remuda, answer: AccessAnswer, cache: AccessCache | null): Promise<Remuda> => {
    const report = reporter(remuda);
    const openReader = (): Promise<Remuda> =>
      api.connect({
        ...optionsOf(answer),
        ...background,
        // In Node, the worker belongs to the storage folder.
        ...(profile && { worker: undefined }),
        storage: "memory",
        grant: remuda.session.grant,
        renewGrant: () => remuda.renew().then(() => remuda.session.grant),
      } as ConnectOptions);
    try {
      if (answer.redirection || (await cache?.get("previous").catch(report)))
        await (await loadFollow()).follow({ remuda, answer, cache, options, held, openOffline, openReader, report });
      else if (cache && held) held.carried();
      else if (cache) await sendAllLeft(settlingOf(remuda, answer, cache)).catch(report);
      return remuda;
    } catch (thrown) {
      await remuda.close();
      throw RemudaError.from(thrown);
    }
  };

  if (options.offline) {
    const { token } = options;
    if (cached && (await ownership(cached, typeof token === "function" ? null : token, options)) !== "foreign")
      return follow(
        await open(cached, { readChain, isRefused: Boolean(cached.refusal) }, hidesUser(cached)),
        cached,
        null,
      );
    throw RemudaError.client("client/invalid-argument", "`offline`: nothing is stored for this URL and user");
  }
  const [answer, isConfirmed] = await abortable(options, () =>
    firstAnswer(url, keys, options, cached, cached && cacheOf(userOf(cached))),
  ).catch((thrown) => {
    start.isAnonymous ??= thrown?.code === "client/access-denied";
    throw thrown;
  });
  if (isRetry && isConfirmed && hidesUser(answer) && !start.isAnonymous && page.earlyEditors.size > 0)
    await requireAuthor(start, answer, options);
  // The stream's id and the member's tag let the endpoint tell a removed member from one who is not signed in.
  const request = (timeoutMs = TIMEOUT_MS, more?: object): Promise<AccessAnswer> =>
    requestAccess(
      url,
      { ...keys, renews: renewalTagOf(answer.grant), ...more },
      options,
      timeoutMs,
      renewal.answer,
    ).catch(async (error) => {
      await cache?.noteRefusal(error).catch(reporter(await opening));
      throw error;
    });

  const { facts } = answer;
  // A real chain or the application's own reader names the keys otherwise. A successor stream has other lanes.
  const isPlain = facts?.class === "fast" && !answer.redirection && !options.readChain;
  if (firstRead && isPlain && answer !== cached && facts.providerKey === (options.providerKey ?? answer.providerKey))
    firstRead.access = { answer, facts, lookUp: (authorIds) => request(TIMEOUT_MS, { authorIds }) };

  const cache = isDurable(options) ? cacheOf(userOf(answer)) : null;
  const asksUser = Boolean(options.onDisputed || answer.cookies?.[0]?.isSession);
  const renewal: Renewal = new Renewal(answer, request, cache);
  const renewed = (name: "grant" | "keyGrant") => async (): Promise<Uint8Array> =>
    hexToBytes((await renewal.renew(await opening))[name] ?? "");
  const opening: Promise<Remuda> = open(
    answer,
    {
      renewGrant: renewed("grant"),
      answeredAtMs: Date.now(),
      ...(asksUser && { askUser: (changes) => options.onDisputed?.(changes) }),
      ...(answer.keyGrant &&
        !answer.hasAllKeys && {
          keyStream: { memberKey, grant: hexToBytes(answer.keyGrant), renewGrant: renewed("keyGrant") },
        }),
      ...(!isConfirmed && {
        signer: async (message: Uint8Array) => {
          await confirmed;
          return new Uint8Array(await crypto.subtle.sign("Ed25519", holder.privateKey, new Uint8Array(message)));
        },
      }),
    },
    !isConfirmed,
    { renewal, request },
  );
  // The caller cannot listen yet, so failures are emitted again once it can.
  const early: Event[] = [];
  const keep = (event: Event): number => early.push(event);
  const starting = opening.then(async (remuda) => {
    const report = reporter(remuda);
    remuda.addEventListener("failure", keep);
    renewal.attach(remuda);
    if (cache && answer !== cached) {
      if (cached && cached.user !== answer.user) {
        const other = cacheOf(cached.user ?? keyName);
        await contest(other).catch(report);
        if (cached.unconfirmed)
          await loadFollow()
            .then(({ setAside }) => setAside(cached, other, openOffline))
            .catch(report);
      }
      if (answer.redirection || (cached && cached.streamId !== answer.streamId)) await loadFollow().catch(report);
      await setLastUser(storeOf(keyName), userOf(answer))
        .then(() => remember(cache, answer))
        .catch(report);
      if (remuda.role === "follower") remuda.shareAccess().catch(report);
    }
    await follow(remuda, answer, cache);
    // The user is asked only at a start.
    if (cache && !asksUser) watchClosedPages(settlingOf(remuda, answer, cache), () => renewal.renew(remuda));
    return remuda;
  });
  const confirmed =
    answer === cached &&
    opening.then(async (remuda) => {
      const { grant } = await renewal.renew(remuda);
      remuda.shareAccess(hexToBytes(grant)).catch(reporter(remuda));
    });
  // The renewal reports its own failure, and `starting` throws that of the start.
  void Promise.allSettled([confirmed]);
  const remuda = await abortable(options, () => starting).catch((thrown) => {
    void Promise.allSettled([starting, opening.then((remuda) => remuda.close())]);
    throw thrown;
  });
  remuda.removeEventListener("failure", keep);
  for (const event of early) setTimeout(() => remuda.dispatchEvent(event));
  return remuda;
}

/** A failure is emitted only after `connect` has resolved, so that the caller has added its listeners. */
function reporter(remuda: Remuda): (thrown: unknown) => void {
  return (thrown) => void setTimeout(() => remuda.status.connection === "closed" || remuda.report(thrown));
}

function streamOptions(url: URL, answer: AccessAnswer, options: AccessOptions): Omit<ConnectOptions, "signer"> {
  const allowLoopback = isLoopback(url.hostname);
  const endpoint = allowLoopback && answer.endpoint && new URL(answer.endpoint, url).href;
  return {
    ...options,
    context: answer.context,
    streamId: answer.streamId,
    class: answer.class,
    node: new URL(answer.node, url).href.replace(/\/$/, ""),
    grant: hexToBytes(answer.grant),
    providerKey: options.providerKey ?? answer.providerKey,
    user: options.user ?? answer.user ?? "default",
    staleAppends: options.staleAppends ?? "reseal",
    laneNames: true,
    readsEarly: true,
    facts: answer.facts,
    allowLoopback,
    ...(endpoint && { endpoint: [endpoint.replace("http", "ws"), endpoint] }),
    ...(answer.dataKeys && { dataKeys: dataKeysOf(answer) }),
  };
}

/** Caches an answer, and keeps the last answer for each earlier stream. */
async function remember(cache: AccessCache, answer: AccessAnswer): Promise<void> {
  const current = await cache.get("current");
  if (current && current.streamId !== answer.streamId) {
    const former: FormerAnswer = { ...current, leftAtMs: Date.now(), before: await cache.get("previous") };
    await cache.put("previous", former);
  }
  await storeAnswer(cache, answer);
}
