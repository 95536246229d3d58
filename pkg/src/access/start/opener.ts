/** Turns the answers of one access endpoint into clients. */

import type { Remuda } from "../../cbqs/page/remuda.js";
import type { ConnectOptions } from "../../cbqs/types.js";
import { digest } from "../../common/digest.js";
import { hexToBytes } from "../../common/hex.js";
import { isLoopback } from "../../common/http.js";
import { isDurable, partitionsOf, UserStore } from "../../keys/user-store.js";
import type { Renewal } from "../membership/renewal.js";
import { dataKeysOf } from "../membership/renewal.js";
import { termsOf } from "../own-grant.js";
import type { AccessAnswer, AccessOptions } from "../types.js";
import { checkAuthors } from "./authors.js";
import type { DeviceKeys } from "./device-keys.js";

/** The `readChain` of a client without a network. */
export const readNoChain = (): Promise<never> => Promise.reject(new Error("This client was opened with `offline`."));

/** The name under which an answer's data is stored. */
export function userOf(options: AccessOptions, answer?: Pick<AccessAnswer, "user">): string {
  return options.user ?? answer?.user ?? "default";
}

/** Its writes belong to the session of `writer`. */
export function storeOf(options: AccessOptions, user: string, writer: string = user): UserStore {
  const { database = "remuda", storage, profile, sessions } = options;
  return new UserStore({ database, user, storage, session: sessions?.of(writer) }, profile);
}

export class Opener {
  constructor(
    private readonly connect: (options: ConnectOptions) => Promise<Remuda>,
    readonly url: URL,
    readonly options: AccessOptions,
    readonly keys: DeviceKeys,
  ) {}

  async open(answer: AccessAnswer, more: Partial<ConnectOptions>, renewal?: Renewal): Promise<Remuda> {
    const { options, keys } = this;
    // The first reader needs neither of these, so the client is created before them and opens after them.
    const delay = async (): Promise<void> => {
      await Promise.all([(options as Partial<ConnectOptions>).delay?.(), keys.stored]);
      await more.delay?.();
    };
    const all = { ...this.#optionsOf(answer), ...more, delay };
    const remuda = await this.#openPartition(answer, all, Boolean(renewal) && isDurable(options));
    if (answer.authors) checkAuthors(remuda, answer, keys.holder.privateKey, renewal);
    return remuda;
  }

  /** Opens the stored data of an earlier stream. */
  readonly openOffline = (answer: AccessAnswer): Promise<Remuda> =>
    // A document takes the first client that is created for its own.
    this.open(answer, { ...background(), readChain: readNoChain, onCreated: () => undefined });

  /** Tabs share one grant. An endpoint that gives other rights than an open tab has stores its records apart from then on. */
  async #openPartition(answer: AccessAnswer, options: ConnectOptions, sharesGrant: boolean): Promise<Remuda> {
    const partitions = partitionsOf(storeOf(this.options, userOf(this.options, answer)));
    // The read starts at once. The first text would otherwise wait for the start's writes to the same database.
    const [apart, urlId, terms] = await Promise.all([
      partitions.names(),
      digest(this.url.href),
      digest(termsOf(answer.grant)),
    ]);
    const partition = `\n${urlId}`;
    if (apart.includes(partition)) return this.connect({ ...options, partition });
    if (!sharesGrant) return this.connect(options);
    return this.connect({ ...options, route: [answer.streamId, urlId, terms] }).catch(async (thrown) => {
      if (thrown?.code !== "client/route-conflict") throw thrown;
      await partitions.put(partition, { version: 1 });
      return this.connect({ ...options, partition });
    });
  }

  #optionsOf(answer: AccessAnswer): ConnectOptions {
    const { url, options, keys } = this;
    return { ...streamOptions(url, answer, options), signer: keys.holder.privateKey, keyName: userOf(options) };
  }
}

/** Such a client may open after `connect` has resolved, so the caller's signal does not apply. */
function background(): Partial<ConnectOptions> {
  return { signal: new AbortController().signal };
}

function streamOptions(url: URL, answer: AccessAnswer, options: AccessOptions): Omit<ConnectOptions, "signer"> {
  // A cached answer of release 0.7.0 has the key only in `authors`.
  const authority = answer.authority ?? answer.authors?.authority;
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
    user: userOf(options, answer),
    staleAppends: options.staleAppends ?? "reseal",
    laneNames: true,
    readsEarly: true,
    facts: answer.facts,
    ...(authority && { authority }),
    allowLoopback,
    ...(endpoint && { endpoint: [endpoint.replace("http", "ws"), endpoint] }),
    ...(answer.dataKeys && { dataKeys: dataKeysOf(answer) }),
  };
}
