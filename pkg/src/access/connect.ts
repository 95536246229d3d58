/** `connect(url)`: turns the answer of an access endpoint into the options of a client. */
import type { Endpoint } from "../authors/member.js";
import type { ClientApi } from "../cbqs/entry.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { ConnectOptions, KeyEvent } from "../cbqs/types.js";
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { isLoopback, secureUrl } from "../common/http.js";
import { generateHolderKey, holderKey } from "../keys/holder-key.js";
import { AccessCache, lastUser, setLastUser } from "./cache.js";
import { requestAccess } from "./endpoint.js";
import { dataKeysOf, Renewal, requireNoRollback } from "./renewal.js";
import type { AccessAnswer, AccessOptions, FormerAnswer } from "./types.js";

const TIMEOUT_MS = 30_000;
/** How long a start waits for the endpoint before it uses the cached answer. */
const CACHED_TIMEOUT_MS = 3_000;
const OUTAGE_MS = 20_000;

export async function connectThrough(api: ClientApi, given: string | URL, options: AccessOptions): Promise<Remuda> {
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
  const request = (timeoutMs = TIMEOUT_MS, more?: object): Promise<AccessAnswer> =>
    requestAccess(url, { ...keys, ...more }, options, timeoutMs);
  const open = async (answer: AccessAnswer, more: Partial<ConnectOptions>, endpoint?: Endpoint): Promise<Remuda> => {
    const authors =
      answer.authors &&
      (await import("../authors/member.js").catch((thrown: unknown) => {
        throw RemudaError.client("client/no-worker", String(thrown), thrown);
      }));
    const remuda = await api.connect({ ...streamOptions(url, answer, options), signer: holder.privateKey, ...more });
    authors?.checkAuthors(remuda, answer, holder.privateKey, endpoint);
    return remuda;
  };
  const openOffline = (answer: AccessAnswer): Promise<Remuda> =>
    open(answer, { readChain: () => Promise.reject(new Error("This client was opened with `offline`.")) });

  const follow = async (remuda: Remuda, answer: AccessAnswer, cache: AccessCache | null): Promise<Remuda> => {
    try {
      if (answer.redirection || (await cache?.get("previous").catch(reporter(remuda))))
        await (await import("./follow.js")).follow({ remuda, answer, cache, openOffline, report: reporter(remuda) });
      return remuda;
    } catch (thrown) {
      await remuda.close();
      throw RemudaError.from(thrown);
    }
  };

  if (options.offline) {
    if (cached) return follow(await openOffline(cached), cached, null);
    throw RemudaError.client("client/invalid-argument", "`offline`: nothing is stored for this URL and user");
  }
  const answer = await abortable(options, () =>
    request(cached ? CACHED_TIMEOUT_MS : TIMEOUT_MS)
      .then((now) => requireNoRollback(cached, now))
      .catch((error: RemudaError) => {
        if (cached && error.code !== "client/access-denied" && error.code !== "client/invalid-argument") return cached;
        throw error;
      }),
  );

  const user = options.user ?? answer.user ?? keyName;
  const cache = isDurable ? cacheOf(user) : null;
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
      ...(answer.keyGrant &&
        !answer.hasAllKeys && {
          keyStream: { memberKey, grant: hexToBytes(answer.keyGrant), renewGrant: renewed("keyGrant") },
        }),
    },
    { renewal, cache, request },
  );
  const remuda = await opening;
  const report = reporter(remuda);
  watchForMove(remuda, answer, request);
  if (answer === cached) renewal.renew(remuda).catch(report);
  else if (cache)
    await setLastUser(database, keyName, user, profile)
      .then(() => remember(cache, answer))
      .catch(report);
  return follow(remuda, answer, cache);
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
