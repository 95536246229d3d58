/** `connect(url)`: turns the answer of an access endpoint into the options of a client. */

import type { Remuda } from "../cbqs/remuda.js";
import type { ConnectOptions, KeyEvent } from "../cbqs/types.js";
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { notLoaded, RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { isLoopback, secureUrl } from "../common/http.js";
import type { KeyOptions } from "../common/profile.js";
import type { MemberKey } from "../keys/agreement.js";
import { generateHolderKey, holderKey } from "../keys/holder-key.js";
import { withVaultStore } from "../keys/member-vault.js";
import type { Endpoint } from "./authors.js";
import { AccessCache, lastUser, partitionPrefix, setLastUser } from "./cache.js";
import { credentialOf, digest } from "./credential.js";
import { requestAccess } from "./endpoint.js";
import { dataKeysOf, Renewal, requireNoRollback } from "./renewal.js";
import type { AccessAnswer, AccessOptions, FormerAnswer } from "./types.js";

const TIMEOUT_MS = 30_000;
/** How long a start waits for the endpoint before it uses the cached answer. */
const CACHED_TIMEOUT_MS = 3_000;
const OUTAGE_MS = 20_000;
/** The hexadecimal digits of a grant that hold its stream, generation and nonce. */
const RENEWS = [82, 226];
/** Those that hold its keys, verbs and scopes. */
const RIGHTS = [226, -200];

/** The functions of an entry point that this module uses. */
interface Client {
  connect(options: ConnectOptions): Promise<Remuda>;
  memberKey(name: string, options: KeyOptions): Promise<MemberKey>;
  generateMemberKey(): Promise<MemberKey>;
}

export async function connectThrough(api: Client, given: string | URL, options: AccessOptions): Promise<Remuda> {
  const startedAtMs = Date.now();
  const url = secureUrl(given, "url");
  if (url.pathname === "/") url.pathname = "/access";
  const { database = "remuda", user: keyName = "default", profile } = options;
  const isDurable = options.storage !== "memory";
  const cacheOf = (user: string): AccessCache => new AccessCache(database, user, url, profile);
  const [holder, memberKey, cached] = await Promise.all(
    isDurable
      ? [
          holderKey(keyName, { profile }),
          api.memberKey(keyName, { profile }),
          lastUser(database, keyName, profile).then((user) =>
            cacheOf(user).get(options.offline === "previous" ? "previous" : "current"),
          ),
        ]
      : [generateHolderKey(), api.generateMemberKey(), null],
  );
  const keys = { holderKey: bytesToHex(holder.publicKey), memberKey: bytesToHex(memberKey.publicKey) };
  const urlId = await digest(url.href);
  const partition = `\n${urlId}`;
  const open = async (answer: AccessAnswer, more: Partial<ConnectOptions>, endpoint?: Endpoint): Promise<Remuda> => {
    const authors = answer.authors && (await import("./authors.js").catch(notLoaded));
    const base = { ...streamOptions(url, answer, options), signer: holder.privateKey, keyName, ...more };
    const row = partitionPrefix(database, base.user as string) + partition;
    const openApart = (): Promise<Remuda> => api.connect({ ...base, partition });
    const openShared = async (): Promise<Remuda> =>
      api
        .connect({ ...base, route: [answer.streamId, urlId, await digest(answer.grant.slice(...RIGHTS))] })
        .catch(async (thrown) => {
          if (thrown?.code !== "client/route-conflict") throw thrown;
          await withVaultStore((store) => store.put(row, { version: 1 }), profile);
          return openApart();
        });
    const isApart = isDurable && (await withVaultStore((store) => store.get(row), profile));
    const remuda = await (isApart ? openApart() : isDurable && endpoint ? openShared() : api.connect(base));
    // Every lock name includes the empty part, so a later worker of this client finds no conflict.
    remuda.setup.options.route?.push("");
    remuda.setup.options.isRestart = true;
    authors?.checkAuthors(remuda, answer, holder.privateKey, endpoint);
    return remuda;
  };
  const openOffline = (answer: AccessAnswer): Promise<Remuda> =>
    open(answer, { readChain: () => Promise.reject(new Error("This client was opened with `offline`.")) });

  const follow = async (
    remuda: Remuda,
    answer: AccessAnswer,
    cache: AccessCache | null,
    marking?: Promise<unknown>,
  ): Promise<Remuda> => {
    try {
      await marking;
      const report = reporter(remuda);
      const has = (slot: "previous" | "disputed"): unknown => cache?.get(slot).catch(report);
      if (answer.redirection || (await has("previous")) || (await has("disputed")))
        await (await import("./follow.js")).follow({ remuda, answer, cache, options, openOffline, report });
      return remuda;
    } catch (thrown) {
      await remuda.close();
      throw RemudaError.from(thrown);
    }
  };

  if (options.offline) {
    const { token } = options;
    if (cached && (await ownership(cached, typeof token === "function" ? null : token, options)) !== "foreign")
      return follow(await openOffline(cached), cached, null);
    throw RemudaError.client("client/invalid-argument", "`offline`: nothing is stored for this URL and user");
  }
  const [answer, isConfirmed] = await abortable(options, () => firstAnswer(url, keys, options, cached));
  // The stream's id and the member's tag let the endpoint tell a removed member from one who is not signed in.
  const request = (timeoutMs = TIMEOUT_MS, more?: object): Promise<AccessAnswer> =>
    requestAccess(url, { ...keys, renews: answer.grant.slice(...RENEWS), ...more }, options, timeoutMs);

  const user = options.user ?? answer.user ?? keyName;
  const cache = isDurable ? cacheOf(user) : null;
  const usesCookie = cache && !options.token && !options.user;
  const renewal = new Renewal(answer, request, cache);
  let known = answer;
  const renewed = (name: "grant" | "keyGrant") => async (): Promise<Uint8Array> => {
    const next = await renewal.renew(await opening);
    if (answer.hasAllKeys) announceKeys(await opening, known, next);
    known = next;
    return hexToBytes(next[name] ?? "");
  };
  const opening: Promise<Remuda> = open(
    answer,
    {
      renewGrant: renewed("grant"),
      ...(usesCookie && {
        async confirmUser() {
          // The endpoint also decides if the cache cannot be read.
          if (await cache.get("current").then((it) => it?.unconfirmed, Boolean)) await renewal.renew(await opening);
        },
      }),
      ...(answer.keyGrant &&
        !answer.hasAllKeys && {
          keyStream: { memberKey, grant: hexToBytes(answer.keyGrant), renewGrant: renewed("keyGrant") },
        }),
      ...(!isConfirmed && {
        undo: [],
        signer: async (message: Uint8Array) => {
          await opening;
          await confirming;
          return new Uint8Array(await crypto.subtle.sign("Ed25519", holder.privateKey, new Uint8Array(message)));
        },
      }),
    },
    { renewal, cache, request },
  );
  const remuda = await opening;
  const report = reporter(remuda);
  // The caller cannot listen yet, so failures are emitted again once it can.
  const early: Event[] = [];
  const keep = (event: Event): number => early.push(event);
  remuda.addEventListener("failure", keep);
  const mark = async (cache: AccessCache): Promise<void> => {
    let lastEntry = 0;
    for await (const { entry } of remuda.outbox()) lastEntry = Number(entry);
    await cache.put("current", { unconfirmed: [startedAtMs, lastEntry], ...answer });
  };
  // A cookie hides who makes the next changes. A device without a network cannot have signed in another user.
  const marking = Promise.resolve(!isConfirmed && usesCookie && globalThis.navigator?.onLine !== false && mark(cache));
  const confirming = answer === cached && marking.then(() => renewal.renew(remuda));
  // This client cannot sign yet, but another tab of the cached user would send for it.
  if (!isConfirmed)
    remuda.worker.gate = () => remuda.role === "owner" || remuda.status.connection === "waiting" || confirming;
  watchForMove(remuda, answer, request);
  if (confirming) confirming.catch(report);
  else if (cache) {
    if (cached?.unconfirmed && cached.user !== answer.user)
      await (await import("./follow.js")).setAside(cached, cacheOf(cached.user ?? keyName), openOffline).catch(report);
    await setLastUser(database, keyName, user, profile)
      .then(() => remember(cache, answer))
      .catch(report);
  }
  await follow(remuda, answer, cache, marking);
  remuda.removeEventListener("failure", keep);
  for (const event of early) setTimeout(() => remuda.dispatchEvent(event));
  return remuda;
}

/** Whose a cached answer is. With `user`, the application has said that any token is that user's. */
async function ownership(
  { credential }: AccessAnswer,
  token: string | null | undefined,
  { user }: AccessOptions,
): Promise<"own" | "unconfirmed" | "foreign"> {
  const now = await credentialOf(token);
  // Earlier releases stored no credential.
  if (!now || !credential) return now && user ? "own" : "unconfirmed";
  if (now[0] === credential[0]) return "own";
  return now[1] === credential[1] || user ? "unconfirmed" : "foreign";
}

/** The endpoint's answer, or else the cached one. The flag says whether it is known to be this user's. */
async function firstAnswer(
  url: URL,
  keys: object,
  options: AccessOptions,
  cached: AccessAnswer | null,
): Promise<[AccessAnswer, isConfirmed: boolean]> {
  const { unconfirmed = options.user ? "show" : "offline" } = options;
  if (!/^(offline|show|hide)$/.test(unconfirmed)) throw invalid("unconfirmed", "offline, show or hide", unconfirmed);
  let token: string | null | undefined;
  // webpack 5.114 minifies this wrongly if the callback has a variable of its own.
  const asked = requestAccess(url, keys, options, TIMEOUT_MS, (sent) => {
    token = sent;
    options.onToken?.(sent);
  }).then((now): [AccessAnswer, boolean] => [requireNoRollback(cached, now), true]);
  if (!cached) return asked;
  const cachedOrAsked = async (mayShow: boolean): Promise<[AccessAnswer, boolean]> => {
    const owner = await ownership(cached, token, options);
    return owner === "own" || (owner === "unconfirmed" && mayShow) ? [cached, owner === "own"] : asked;
  };
  const signal = AbortSignal.timeout(CACHED_TIMEOUT_MS);
  const isEnded = await abortable({ signal }, () => Promise.allSettled([asked])).catch(() => false);
  return (isEnded ? asked : cachedOrAsked(unconfirmed === "show")).catch(({ code }: RemudaError) =>
    code === "client/access-denied" || code === "client/invalid-argument"
      ? asked
      : cachedOrAsked(unconfirmed !== "hide"),
  );
}

/** A lost provider never refuses a grant, so a client that cannot connect asks the endpoint from time to time. */
function watchForMove(remuda: Remuda, { streamId }: AccessAnswer, request: () => Promise<AccessAnswer>): void {
  let dueMs = 0;
  remuda.addEventListener("status", ({ detail: { connection } }) => {
    if (connection === "open") dueMs = 0;
    if (connection !== "waiting") return;
    dueMs ||= Date.now() + OUTAGE_MS;
    if (Date.now() < dueMs) return;
    dueMs = Date.now() + 2 * OUTAGE_MS;
    // The outage is reported already, and the endpoint usually fails with it.
    void Promise.allSettled([
      request().then((now) =>
        now.streamId === streamId ? undefined : remuda.halt(RemudaError.client("client/stream-changed")),
      ),
    ]);
  });
}

/** A failure is emitted only after `connect` has resolved, so that the caller has added its listeners. */
function reporter(remuda: Remuda): (thrown: unknown) => void {
  return (thrown) => void setTimeout(() => remuda.status.connection === "closed" || remuda.report(thrown));
}

/** Emits the `key` events that the key stream would. */
function announceKeys(remuda: Remuda, before: AccessAnswer, now: AccessAnswer): void {
  for (const { generation } of dataKeysOf(now).slice(before.dataKeys?.length)) {
    const detail: KeyEvent = { type: "key", state: "opened", generation, lastReadable: null, failure: null };
    remuda.dispatchEvent(new CustomEvent("key", { detail }));
  }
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
  await cache.put("current", answer);
}
