/** A provider for tests, wherever it runs: faults, lies and what happens on its chain are requests like any other. */
import { generateHolderKey } from "../keys/holder-key.js";
import { generateMemberKey } from "../index.js";
import type { ConnectOptions } from "../cbqs/types.js";
import type { HostedStream, ProviderRecord } from "./ledger.js";
import { Ledger } from "./ledger.js";
import { checkLies } from "./lie-ledger.js";
import type { Lie } from "./lies.js";
import { checkFault, checkScript } from "./steps.js";
import type { ChainOperation, Fault, GrantOptions, Lane, ProviderOptions, Step } from "./types.js";

/** Asks it: null while nobody answers. */
export type Ask = (method: string, path: string, body?: object) => Promise<Response>;

/** `GET /demo/info`. */
interface Info extends ProviderRecord {
  context: string;
  streamId: string;
  class: "fast" | "standard";
  authority: string;
  keyStreamId: string | null;
  rotationSeed: string | null;
  lanes: Lane[];
}

/** The arguments of `write`. */
export type Write = NonNullable<Step["write"]>;

/** The operations that only a stream's owner can perform, with the owner's call for each. */
const OWNER_CALLS: Partial<Record<ChainOperation, string>> = {
  "rotate-admin": "rotateAdminKey",
  "bump-authorization": "revokeGrants",
  "activate-generation": "removeMember",
  "set-rotation-key": "submit",
};
const TOO_EARLY = "found no open stream of the application. Call it after the stream is created.";

const ALL_VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"] as const;

/** Arguments of `remuda-dev-provider serve`. */
export function argumentsOf(options: ProviderOptions): string[] {
  const { lie, encrypted, ...rest } = options;
  checkLies([lie ?? []].flat());
  const named = Object.entries(rest).filter(([, value]) => value !== undefined);
  return [
    ...named.flatMap(([name, value]) => [`--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`, String(value)]),
    ...[lie ?? []].flat().flatMap((name) => ["--lie", name]),
    ...(encrypted ? ["--encrypted"] : []),
  ];
}

/**
 * The controls that all test providers share: options for new clients, faults, lies and chain operations.
 * They act on every stream: the built-in one, and those that an application creates.
 * Get one from `memoryProvider` or `startProvider`.
 */
export class Provider {
  readonly #ask: Ask;
  readonly #info: Info;
  readonly #connect: Partial<ConnectOptions>;
  readonly #ledger: Ledger;
  readonly #options: ConnectOptions;

  protected constructor({ ask, info, connect, options, ledger }: Met) {
    this.#ledger = ledger;
    [this.#ask, this.#info, this.#connect, this.#options] = [ask, info, connect, options];
  }

  /** For `connect`: a member with every verb, and a database of its own. */
  get options(): ConnectOptions {
    this.#ledger.isBuiltInUsed = true;
    return this.#options;
  }

  /** The lanes that were there from the start. */
  get lanes(): readonly Lane[] {
    return this.#info.lanes;
  }

  get streamId(): string {
    return this.#info.streamId;
  }

  /** Options for one more client: of another holder, and with another database. */
  member(grant: GrantOptions = {}): Promise<ConnectOptions> {
    this.#ledger.isBuiltInUsed = true;
    return member(this.#ask, this.#info, this.#connect, grant);
  }

  /**
   * Tells these lies from now on, to each holder after so many honest frames. An empty list ends the lies.
   * They also reach streams that are created later. The provider's `close` throws if none was told.
   */
  async lie(lies: Lie | readonly Lie[], after = 0): Promise<void> {
    const named = [lies].flat();
    checkLies(named);
    await this.#control("lies", { lies: named, after });
    this.#ledger.lies.name(named);
  }

  /** Starts or ends a fault, also of later streams. The provider's `close` throws if it reached no client of an application. */
  async fault(fault: Fault): Promise<void> {
    checkFault(fault);
    const { refuse, node, ...link } = fault;
    this.#ledger.hasFault = true;
    if (refuse !== undefined) await this.#control("refuse", typeof refuse === "object" ? refuse : { code: refuse });
    if (node !== undefined) await this.#control("node", { fault: node });
    if (Object.keys(link).length > 0) await this.#control("link", link);
  }

  /**
   * Finalizes blocks with this change, for every stream that exists.
   * The keys and grants of an application's stream are its owner's, so an operation on those throws `client/invalid-argument`.
   */
  async chain(operation: ChainOperation, times = 1): Promise<void> {
    const streams = await this.#openStreams();
    const [name, call] = [`\`chain("${operation}")\``, OWNER_CALLS[operation]];
    if (call) this.#ledger.miss(`${name} has no keys of an application's stream. Call that stream's \`${call}\`.`);
    else if (streams.length === 0) this.#ledger.miss(`${name} ${TOO_EARLY}`);
    await this.#control("chain", { operation, times });
  }

  /**
   * Appends to a lane of every stream that exists, as another writer. It also works while clients are offline.
   * On a stream of `startProvider`'s `owner`, the writer is the application's server. It has no keys of other encrypted streams.
   */
  async write(lane: string, text: string, times = 1): Promise<void> {
    const write = { lane: String(lane).normalize(), text, times };
    const streams = await this.#openStreams();
    const isWritten = await this.writeAsOwner(streams, write);
    const lacksKeys = "needs the keys of `startProvider`'s `owner`. Append with a client from `stream.connect()`.";
    if (!isWritten) this.#ledger.miss(`\`write\` ${streams.length === 0 ? TOO_EARLY : lacksKeys}`);
    // A lane's id belongs to one stream.
    const fitsBuiltIn = this.#info.keyStreamId === null && !/^(0x)?[\da-f]{64}$/i.test(write.lane);
    if (!isWritten || fitsBuiltIn) await this.#control("write", write);
  }

  /** @internal Writes to those of the streams whose keys it has. Returns false if there is none. */
  protected async writeAsOwner(_streams: HostedStream[], _write: Write): Promise<boolean> {
    return false;
  }

  /** Prunes now the records that are older than their stream's `retentionMs`. */
  async prune(): Promise<void> {
    if ((await this.#openStreams()).length === 0) this.#ledger.miss(`\`prune\` ${TOO_EARLY}`);
    await this.#control("collect", {});
  }

  /** Kills it, and starts it again over what was durable. Throws where this page did not start it. */
  async restart(): Promise<void> {
    throw new Error("An attached provider cannot be restarted. Use the object from `startProvider()`.");
  }

  /** Plays a script of faults while your test goes on, and ends after its last step; with the reason of `signal`, before its next one. A malformed step throws `client/invalid-argument` before the first one runs. */
  async play(script: readonly Step[], { signal }: { signal?: AbortSignal } = {}): Promise<void> {
    checkScript(script);
    for (const { afterMs = 0, fault, lie, chain, write, restart } of script) {
      await new Promise((resolve) => setTimeout(resolve, afterMs));
      signal?.throwIfAborted();
      if (fault) await this.fault(fault);
      if (lie) await this.lie(lie);
      if (chain) await this.chain(chain);
      if (write) await this.write(write.lane, write.text, write.times);
      if (restart) await this.restart();
    }
  }

  /** Signs the key batches of an encrypted stream: `remuda.publishKeyBatch` wants it. */
  async rotationKey(): Promise<CryptoKey> {
    if (!this.#info.rotationSeed) throw new Error("this stream is not encrypted");
    // RFC 8410: the header of an Ed25519 seed.
    return crypto.subtle.importKey("pkcs8", bytes(`302e020100300506032b657004220420${this.#info.rotationSeed}`), "Ed25519", false, ["sign"]);
  }

  async #openStreams(): Promise<HostedStream[]> {
    const info = await readInfo(this.#ask);
    this.#ledger.add(info);
    return info.streams.filter(({ hasEnded }) => !hasEnded);
  }

  async #control(what: string, how: object): Promise<void> {
    await asked(this.#ask("POST", `/demo/control/${what}`, how));
  }
}

/** What a provider is made of, once it has answered. */
export interface Met {
  ask: Ask;
  info: Info;
  connect: Partial<ConnectOptions>;
  options: ConnectOptions;
  ledger: Ledger;
}

/** Asks a provider what a client needs; `connect` is how clients reach it. */
export async function meet(ask: Ask, connect: Partial<ConnectOptions>): Promise<Met> {
  const info = await readInfo(ask);
  const ledger = new Ledger();
  ledger.add(info);
  return { ask, info, connect, ledger, options: await member(ask, info, connect, {}) };
}

export async function readInfo(ask: Ask): Promise<Info> {
  return (await (await asked(ask("GET", "/demo/info"))).json()) as Info;
}

async function member(ask: Ask, info: Info, connect: Partial<ConnectOptions>, allowed: GrantOptions): Promise<ConnectOptions> {
  const holder = await generateHolderKey();
  const memberKey = info.keyStreamId === null ? null : await generateMemberKey();
  const granted = async (more: object) => {
    const request = { holderKey: hex(holder.publicKey), ...more };
    return bytes(((await (await asked(ask("POST", "/demo/grant", request))).json()) as { grant: string }).grant);
  };
  const renewGrant = () => granted({ verbs: ALL_VERBS, ...allowed, lanes: allowed.lanes?.map((lane) => lane.normalize()), ...(memberKey && { hpkeKey: hex(memberKey.publicKey) }) });
  const renewKeyGrant = () => granted({ stream: info.keyStreamId, verbs: ["APPEND", "REPLAY"] });
  return {
    node: [],
    ...connect,
    context: info.context,
    streamId: info.streamId,
    class: info.class,
    authority: info.authority,
    laneNames: true,
    signer: holder.privateKey,
    grant: await renewGrant(),
    renewGrant,
    database: `remuda-test-${crypto.randomUUID()}`,
    ...(memberKey && { keyStream: { memberKey, grant: await renewKeyGrant(), renewGrant: renewKeyGrant } }),
  };
}

async function asked(answer: Promise<Response>): Promise<Response> {
  const response = await answer;
  if (!response.ok) throw new Error(`the provider answers ${response.status}: ${await response.text()}`);
  return response;
}

function hex(value: Uint8Array): string {
  return Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

function bytes(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(text.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}
