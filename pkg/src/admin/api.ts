/** The functions of `remuda/admin` that need WebAssembly. Each throws `RemudaError`. */
import { toId } from "../common/arguments.js";
import type { ChainOptions } from "./chain.js";
import { Chain } from "./chain.js";
import type { GrantRequest, Issuer } from "./grants.js";
import { issueGrant } from "./grants.js";
import type { CreateStreamOptions, OpenStreamOptions } from "./open.js";
import { createStream, openStream, ownerNonce } from "./open.js";
import type { Platform } from "./platform.js";
import type { StreamAdmin } from "./stream.js";
import type * as T from "./types.js";

export interface AdminApi {
  /** Creates the stream of this name, or opens it if it exists. */
  createStream(options: CreateStreamOptions): Promise<StreamAdmin>;
  openStream(options: OpenStreamOptions): Promise<StreamAdmin>;
  /** Reads a stream's configuration and status. It needs no owner keys. */
  readStream(options: ChainOptions & { streamId: string }): Promise<T.BrokerState>;
  /** Signs a grant without the network. */
  issueGrant(issuer: Issuer, request: GrantRequest): Promise<Uint8Array>;
  /** The fields of a grant, unverified. */
  decodeGrant(grant: Uint8Array): Promise<T.StreamGrant>;
  /** The fields of a grant that the stream's admin key signed and that is in force. Clocks may differ by one minute. */
  verifyGrant(
    grant: Uint8Array,
    at: { context: string; stream: T.StreamRecord; nowMs?: T.Whole },
  ): Promise<T.StreamGrant>;
  deriveStreamId(
    of: { context: string; owner: string } & ({ ownerNonce: T.Whole } | { name: string }),
  ): Promise<string>;
  deriveKeyStreamId(streamId: string): Promise<string>;
  deriveDataKey(of: { root: string; streamId: string; generation: T.Whole }): Promise<Uint8Array>;
  deriveRotationKey(of: { root: string; streamId: string }): Promise<{ seed: string; publicKey: string }>;
  /** The Ed25519 public key of a seed, such as `keys.adminSeed`. */
  derivePublicKey(seed: string): Promise<string>;
  encodeInstruction(instruction: T.Instruction): Promise<Uint8Array>;
  decodeInstruction(bytes: Uint8Array): Promise<T.Instruction>;
  /** The price of a configuration under the chain's base rates for its class (§4.5). */
  basePrice(of: { config: T.Loose<T.StreamConfig>; rates: T.Loose<T.BaseRateClass> }): Promise<T.Price>;
  /** The rent owed at an effective rent height (§6). Appends stop when it exceeds the escrow. */
  accruedRent(of: { ratePerBlock: T.Whole; lastSettledBlock: T.Whole; height: T.Whole }): Promise<bigint>;
  verifyPriceQuote(
    quote: Uint8Array,
    request: T.QuoteRequest,
  ): Promise<T.Price & { validUntilBlock: bigint; digest: string }>;
}

export function adminApi(platform: Platform): AdminApi {
  const { use } = platform;
  return {
    createStream: (options) => createStream(platform, options),
    openStream: (options) => openStream(platform, options),
    readStream: async (options) => new Chain(platform, options).read(toId(options.streamId, "streamId")),
    issueGrant: (issuer, request) => issueGrant(platform, issuer, request),
    decodeGrant: (grant) => use((wasm) => wasm.decodeGrant(grant)),
    verifyGrant: (grant, at) => use((wasm) => wasm.verifyGrant(grant, { nowMs: Date.now(), ...at })),
    deriveStreamId: (of) =>
      use(async (wasm) =>
        wasm.streamId("name" in of ? { ...of, ownerNonce: await ownerNonce(platform, of.name) } : of),
      ),
    deriveKeyStreamId: (streamId) => use((wasm) => wasm.keyStreamId(streamId)),
    deriveDataKey: (of) => use((wasm) => wasm.dataKey(of)),
    deriveRotationKey: (of) =>
      use((wasm) => {
        const seed = wasm.rotationSeed(of);
        return { seed, publicKey: wasm.publicKey(seed) };
      }),
    derivePublicKey: (seed) => use((wasm) => wasm.publicKey(seed)),
    encodeInstruction: (instruction) => use((wasm) => wasm.encodeInstruction(instruction)),
    decodeInstruction: (bytes) => use((wasm) => wasm.decodeInstruction(bytes)),
    basePrice: (of) => use((wasm) => wasm.basePrice(of)),
    accruedRent: (of) => use((wasm) => wasm.accruedRent(of)),
    verifyPriceQuote: (quote, request) => use((wasm) => wasm.verifyPriceQuote(quote, request)),
  };
}
