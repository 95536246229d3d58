/** A provider for tests, wherever it runs: faults, lies and what happens on its chain are requests like any other. */
import { generateHolderKey } from "../keys/holder-key.js";
import { generateMemberKey } from "../index.js";
import type { ConnectOptions } from "../cbqs/types.js";
import type { LieRecord } from "./lie-ledger.js";
import { checkLies, LieLedger } from "./lie-ledger.js";
import type { Lie } from "./lies.js";
import { checkFault, checkScript } from "./steps.js";
import type { ChainOperation, Fault, GrantOptions, Lane, ProviderOptions, Step } from "./types.js";

/** Asks it: null while nobody answers. */
export type Ask = (method: string, path: string, body?: object) => Promise<Response>;

/** `GET /demo/info`. */
interface Info {
  context: string;
  streamId: string;
  class: "fast" | "standard";
  authority: string;
  keyStreamId: string | null;
  rotationSeed: string | null;
  lanes: Lane[];
  lieRecord: LieRecord;
}

const ALL_VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"] as const;

/** Arguments of `remuda-dev-provider serve`. */
export function argumentsOf(options: ProviderOptions): string[] {
  const { lie, encrypted, ...rest } = options;
  checkLies([lie ?? []].flat(), options);
  const named = Object.entries(rest).filter(([, value]) => value !== undefined);
  return [
    ...named.flatMap(([name, value]) => [`--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`, String(value)]),
    ...[lie ?? []].flat().flatMap((name) => ["--lie", name]),
    ...(encrypted ? ["--encrypted"] : []),
  ];
}

/**
 * The controls that all test providers share: options for new clients, faults, lies and chain operations.
 * Get one from `memoryProvider` or `startProvider`.
 */
export class Provider {
  readonly #ask: Ask;
  readonly #info: Info;
  readonly #connect: Partial<ConnectOptions>;
  readonly #lies: LieLedger;
  readonly #options: ConnectOptions;
  /** @internal Whether the test has taken a way to connect to the provider's own stream. */
  protected isOwnStreamUsed = false;

  protected constructor({ ask, info, connect, options, lies }: Met) {
    this.#lies = lies;
    [this.#ask, this.#info, this.#connect, this.#options] = [ask, info, connect, options];
  }

  /** For `connect`: a member with every verb, and a database of its own. */
  get options(): ConnectOptions {
    this.isOwnStreamUsed = true;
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
    this.isOwnStreamUsed = true;
    return member(this.#ask, this.#info, this.#connect, grant);
  }

  /**
   * Tells these lies from now on, to each holder after so many honest frames. An empty list ends the lies.
   * Throws `client/invalid-argument` if this stream can tell none of them. The provider's `close` throws if none was told.
   */
  async lie(lies: Lie | readonly Lie[], after = 0): Promise<void> {
    const named = [lies].flat();
    checkLies(named, { class: this.#info.class, encrypted: this.#info.keyStreamId !== null });
    await this.#control("lies", { lies: named, after });
    this.#lies.name(named);
  }

  /** Has something go wrong, or mends it. */
  async fault(fault: Fault): Promise<void> {
    checkFault(fault);
    const { refuse, node, ...link } = fault;
    if (refuse !== undefined) await this.#control("refuse", typeof refuse === "object" ? refuse : { code: refuse });
    if (node !== undefined) await this.#control("node", { fault: node });
    if (Object.keys(link).length > 0) await this.#control("link", link);
  }

  /** Finalizes blocks with this change. */
  chain(operation: ChainOperation, times = 1): Promise<void> {
    return this.#control("chain", { operation, times });
  }

  /** Appends as another writer, to a lane with this name or id. It has no key of an encrypted stream. */
  write(lane: string, text: string, times = 1): Promise<void> {
    return this.#control("write", { lane: String(lane).normalize(), text, times });
  }

  /** Prunes now what is older than `retentionMs`. */
  prune(): Promise<void> {
    return this.#control("collect", {});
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
  lies: LieLedger;
}

/** Asks a provider what a client needs; `connect` is how clients reach it. */
export async function meet(ask: Ask, connect: Partial<ConnectOptions>): Promise<Met> {
  const info = await readInfo(ask);
  const lies = new LieLedger();
  lies.add(info.lieRecord);
  return { ask, info, connect, lies, options: await member(ask, info, connect, {}) };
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
