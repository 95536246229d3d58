/** Reading the chain and submitting instructions: through our provider's registry, or the caller's own functions. */
import type { ChainQuery, ChainReader } from "../../cbqs/page/chain-reader.js";
import { MAX_BROKER_STATE_BYTES, readBrokerState } from "../../cbqs/page/chain-reader.js";
import { toHex, toId } from "../../common/arguments.js";
import { describe } from "../../common/common-error.js";
import type { RemudaError } from "../../common/error.js";
import { bearer, isRedirect, jsonObject, readBounded, secureUrl } from "../../common/http.js";
import { pacedFetch } from "../../common/retry-after.js";
import { adminError } from "../base/error.js";
import { sha256Hex } from "../base/keys.js";
import type { BrokerState, Instruction } from "../base/types.js";
import type { Platform } from "./platform.js";

export const TIMEOUT_MS = 30_000;
/** The lowest `protocol` of `GET /registry` that has every route that this package uses. */
const MIN_PROTOCOL = 1;
/** Half of the clock skew that a provider tolerates. */
const NOTABLE_LAG_MS = 30_000;
/** The usage of a stream takes about 300 bytes. */
const MAX_OPERATOR_BYTES = 16 << 20;

/** Puts an instruction into a transaction of `sender`. It must resolve only once that is finalized. */
export type Submit = (
  payload: Uint8Array<ArrayBuffer>,
  details: { instruction: Instruction; sender: string },
) => Promise<unknown>;

/** How `remuda/admin` reaches a provider or chain node, and which provider it accepts. */
export interface ChainOptions {
  /** The base URL of the provider or chain node. Clients are sent to it too, unless the provider has a `--url`. */
  node: string | URL;
  /** The operator token of a self-hosted provider. */
  token?: string | undefined;
  /** The provider's public key. A stream that names another is refused. */
  providerKey?: string | undefined;
  /** The chain's signing context. Defaults to the registry's, which needs `token`. */
  context?: string | undefined;
  /** Defaults to `POST {node}/instructions`. */
  submit?: Submit;
  /** Defaults to `GET {node}/cbqs/broker-state`. */
  readChain?: ChainReader;
  /** @internal The owner's encrypted state, which `backUpProvider` adds to the backup. */
  sealedState?: Uint8Array | undefined;
  /** @internal How many streams `sealedState` does not cover. */
  withoutState?: number | undefined;
  /** @internal The owner whose streams get their `generation` in `listStreams`. */
  generationsOf?: string | undefined;
  /** @internal The provider's usual URL, while `node` is a temporary one. */
  usualNode?: string | undefined;
}

interface Registry {
  context: string;
  provider: string;
  providerKey: string;
  hasPredecessors?: boolean;
}

const endpointPath = ({ stream }: BrokerState): string => `/streams/${stream.streamId}/cbqs`;

export class Chain {
  readonly node: string;
  /** How far the clock of Remuda's provider was behind ours at the last chain read. Zero for a small difference. */
  providerLagMs = 0;
  /** The provider's clock minus ours at that read. It only dates requests. */
  providerOffsetMs = 0;
  readonly #options: ChainOptions;
  #context: string | undefined;
  #hasReadRegistry = false;
  /** The provider's `--url` at the last chain read. It is unsigned, and chooses only where clients connect. */
  #publicUrl: string | null = null;
  /** Pinned by the caller, or else by the first read. */
  #providerKey: string | undefined;

  constructor(
    readonly platform: Platform,
    options: ChainOptions,
  ) {
    this.node = secureUrl(options?.node, "node").href.replace(/\/+$/, "");
    this.#options = options;
    this.#context = options.context && toHex(options.context);
    this.#providerKey = options.providerKey && toId(options.providerKey, "providerKey");
  }

  /** The URL that the state records. */
  get usualNode(): string {
    const { usualNode } = this.#options;
    return usualNode ? secureUrl(usualNode, "node").href.replace(/\/+$/, "") : this.node;
  }

  get readChain(): ChainReader | undefined {
    return this.#options.readChain;
  }

  /** Whether reads and instructions go to a real chain, and not to the provider's own registry. */
  get isIndependent(): boolean {
    return Boolean(this.#options.readChain && this.#options.submit);
  }

  /** False for a server that has the `context` in place of the operator token. A provider without a token needs neither. */
  get maySubmit(): boolean {
    const { submit, token, context } = this.#options;
    return Boolean(submit || token || !context);
  }

  async context(): Promise<string> {
    this.#context ||= (await this.registry()).context;
    // A caller who has the context but no token may not read the registry, and so cannot check the provider.
    if (!this.#hasReadRegistry && !this.isIndependent && this.#options.token) await this.registry();
    return this.#context;
  }

  /** Throws `admin/provider-outdated` for a provider of an earlier release. */
  async registry(): Promise<Registry> {
    const registry = jsonObject(await this.#fetch("/registry?streams=false", { headers: bearer(this.#options.token) }));
    if (typeof registry?.providerKey !== "string")
      throw adminError("admin/unreachable", `${this.node} is not a Remuda provider`);
    this.#pin(registry.providerKey);
    const protocol = typeof registry.protocol === "number" ? registry.protocol : 0;
    if (protocol < MIN_PROTOCOL && !this.isIndependent)
      throw adminError("admin/provider-outdated", `${this.node} has protocol ${protocol}, and needs ${MIN_PROTOCOL}`);
    this.#hasReadRegistry = true;
    return registry as unknown as Registry;
  }

  /** Another provider, with the same operator token. */
  at(node: string): Chain {
    return new Chain(this.platform, { node, token: this.#options.token });
  }

  /** Recognises the operator token later, without revealing it. */
  tokenDigest(streamId: string): Promise<string> {
    return sha256Hex(`remuda/operator-token/v1\n${streamId}\n${this.#options.token ?? ""}`);
  }

  /** The stream at a finalized block, by default the latest. Null if it does not exist, or the block is pruned. */
  async find(streamId: string, block: ChainQuery["block"] = null): Promise<BrokerState | null> {
    const context = await this.context();
    // With the token, a read does not count in the provider's limit for this address, which a member could use up.
    const headers = this.#options.submit ? {} : bearer(this.#options.token);
    const bytes = await (this.readChain
      ? readBrokerState(this.readChain, { streamId, block })
      : this.#fetch(`/cbqs/broker-state?stream=${streamId}${block ? `&block=${block.hash}` : ""}`, { headers }));
    const state: BrokerState | null = bytes?.length
      ? await this.platform.use((wasm) => wasm.decodeBrokerState(bytes, { context, streamId }))
      : null;
    if (!state?.stream) return null;
    this.#pin(state.stream.providerSigningKey);
    return state;
  }

  async read(streamId: string): Promise<BrokerState> {
    const state = await this.find(streamId);
    if (!state) throw adminError("admin/no-stream", streamId);
    return state;
  }

  async submit(instruction: Instruction, sender: string): Promise<void> {
    const { submit, token } = this.#options;
    const body = new Uint8Array(await this.platform.use((wasm) => wasm.encodeInstruction(instruction)));
    if (submit) return void (await submit(body, { instruction, sender }));
    const headers = { "content-type": "application/octet-stream", ...bearer(token) };
    await this.#fetch(`/instructions?sender=${sender}`, { method: "POST", headers, body });
  }

  /** Calls a route under `/admin` of Remuda's provider. Returns its JSON answer, or null if it has no body. */
  async operate(
    method: string,
    path: string,
    content?: object,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Record<string, unknown> | null> {
    const bytes = ArrayBuffer.isView(content) ? (content as Uint8Array<ArrayBuffer>) : undefined;
    const type = bytes ? "application/octet-stream" : "application/json";
    const headers = { ...bearer(this.#options.token), ...(content && { "content-type": type }) };
    const { status, body } = await this.#exchange(
      `/admin${path}`,
      { method, headers, body: bytes ?? (content ? JSON.stringify(content) : null) },
      { timeoutMs, maxBytes: MAX_OPERATOR_BYTES },
    );
    const answer = jsonObject(body);
    if (status === 204 || (status === 200 && answer)) return answer;
    if (answer?.code === "no-stream") throw adminError("admin/no-stream", String(answer.message));
    if ((status >= 200 && status < 300) || status === 404 || status === 405)
      throw adminError(
        "admin/refused",
        `${this.node} has no route ${method} /admin${path}; check that a proxy forwards it`,
      );
    throw this.#refusal(status, body);
  }

  /** Where other machines reach the stream. Call it after a chain read. */
  publicAddress(state: BrokerState): { node: string; endpoint: string | undefined } {
    if (!this.#publicUrl) return { node: this.node, endpoint: this.ownEndpoint(state) };
    const node = secureUrl(this.#publicUrl, "the provider's --url").href.replace(/\/+$/, "");
    return { node, endpoint: node.startsWith("http:") ? node + endpointPath(state) : undefined };
  }

  /**
   * The endpoint for this process, if the registered one does not serve it.
   * A chain record names only public TLS endpoints. A provider on plain loopback serves the same path without TLS.
   */
  ownEndpoint(state: BrokerState): string | undefined {
    if (this.#publicUrl) return this.node + endpointPath(state);
    const registered = state.provider.endpoints.find(({ transport }) => transport === "long-poll");
    return registered && this.node.startsWith("http:")
      ? new URL(new URL(registered.uri).pathname, this.node).href
      : undefined;
  }

  #pin(providerKey: string): void {
    this.#providerKey ||= providerKey;
    if (providerKey !== this.#providerKey)
      throw adminError(
        "admin/wrong-key",
        `\`providerKey\` is ${this.#providerKey}, but the provider has ${providerKey}`,
      );
  }

  /** Returns null when a GET finds nothing. */
  async #fetch(path: string, init: RequestInit = {}): Promise<Uint8Array | null> {
    const { status, body } = await this.#exchange(path, init);
    if (status >= 200 && status < 300) return body;
    if ([404, 410].includes(status) && !init.method) return null;
    throw this.#refusal(status, body);
  }

  async #exchange(
    path: string,
    init: RequestInit,
    { timeoutMs = TIMEOUT_MS, maxBytes = MAX_BROKER_STATE_BYTES } = {},
  ): Promise<{ status: number; body: Uint8Array }> {
    const unreachable = (thrown: unknown): never => {
      throw this.#unreachable(thrown);
    };
    const response = await pacedFetch(this.node + path, {
      ...init,
      redirect: "manual",
      signal: AbortSignal.timeout(timeoutMs),
    }).catch(unreachable);
    const providerMs = Number(response.headers.get("remuda-time"));
    if (providerMs > 0) {
      this.providerLagMs = Date.now() - providerMs > NOTABLE_LAG_MS ? Date.now() - providerMs : 0;
      this.providerOffsetMs = Math.round(providerMs) - Date.now();
      this.#publicUrl = response.headers.get("remuda-url");
    }
    const body = (await readBounded(response, maxBytes).catch(unreachable)) ?? unreachable("the answer is too large");
    if (isRedirect(response))
      unreachable("it redirects, perhaps to a sign-in page; use an address that reaches the provider directly");
    return { status: response.status, body };
  }

  #refusal(status: number, body: Uint8Array): RemudaError {
    const { code, message } = jsonObject(body) ?? {};
    if (code === "stream-quarantined") return adminError("admin/stream-quarantined", String(message));
    if (code === "backup-failed") return adminError("admin/refused", String(message));
    if (status === 413) return adminError("admin/refused", `${this.node} answers HTTP 413: the request is too large`);
    if (typeof message !== "string" || status === 429 || status >= 500)
      return this.#unreachable(message ?? `HTTP ${status}`);
    return adminError(status === 401 ? "admin/operator-token" : "admin/refused", message);
  }

  #unreachable(thrown: unknown): RemudaError {
    return adminError("admin/unreachable", `${this.node}: ${describe((thrown as Error).cause ?? thrown)}`, thrown);
  }
}
