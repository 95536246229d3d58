/** The functions of `remuda/admin` that need WebAssembly. Each throws `RemudaError`. */
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { toId } from "../common/arguments.js";
import type * as T from "./base/types.js";
import type { ChainOptions } from "./provider/chain.js";
import { Chain } from "./provider/chain.js";
import type { GrantRequest, Issuer } from "./provider/grants.js";
import { issueGrant } from "./provider/grants.js";
import { addGenerations } from "./provider/heads.js";
import type { Backup, StreamUsage, Target } from "./provider/operator.js";
import { backUp, deleteStream, listStreams, readUsage } from "./provider/operator.js";
import type { Platform } from "./provider/platform.js";
import { deleteSelected } from "./streams/delete-stream.js";
import type {
  CreateStreamOptions,
  LocateOptions,
  OpenStreamOptions,
  OwnerOptions,
  WithDefaults,
} from "./streams/open.js";
import { createStream, findOwner, openStream, ownerNonce } from "./streams/open.js";
import type { StreamAdmin } from "./streams/stream.js";
import type { DryRunOptions, RecoverOptions, Recovery, RecoveryForecast } from "./tenants/recover.js";
import { forecastRecovery, recoverStream } from "./tenants/recover.js";
import { type RecoverTenantsOptions, recoverTenants, type TenantRecovery } from "./tenants/recover-tenants.js";
import { type StreamSet, type StreamSetOptions, streamSet } from "./tenants/stream-set.js";
import { type ListTenantsOptions, listTenants, type Tenant } from "./tenants/tenants.js";

export interface AdminApi {
  /**
   * Creates the stream of this name, or opens it if it exists. Call it at every start.
   * A new stream is fast and encrypted, has verified authors, and keeps its records.
   * An existing stream keeps its settings, and gets the fields of `config` that have changed.
   * If the name has a stream at another provider, the new one admits nobody before `migrateStream` has filled it.
   *
   * Throws:
   * - `admin/stream-exists` if the existing stream differs in a given `class` or `encrypted`, or in the spelling of its name.
   * - `admin/state-stale` if the project has had a state, and the folder `state` is missing or empty.
   * - `admin/stream-lost` if `state` knows the stream and the provider lacks it.
   * - `admin/wrong-key` if `keys` or `providerKey` do not match the stream.
   * - `admin/refused` if the provider refuses to create it.
   * - `admin/provider-outdated` if the provider is of an earlier release.
   * - `admin/operator-token` if `token` is refused, or `admin/unreachable`.
   */
  createStream(options: WithDefaults<CreateStreamOptions> & Abortable): Promise<StreamAdmin>;
  /**
   * Opens an existing stream as its owner, by name or id. After a recovery, the name opens the successor.
   *
   * Throws:
   * - `admin/no-stream` if the stream does not exist.
   * - `admin/stream-quarantined` if the provider cannot read its files.
   * - `admin/provider-outdated` if the provider is of an earlier release.
   * - `admin/wrong-key` if `keys` or `providerKey` do not match the stream.
   * - `admin/operator-token` if `token` is refused, or `admin/unreachable`.
   */
  openStream(options: WithDefaults<OpenStreamOptions> & Abortable): Promise<StreamAdmin>;
  /**
   * Manages any number of streams by name, and creates each on demand. Pass `(request) => streams.get(name)` as the
   * `stream` of `accessHandler`. Throws `client/invalid-argument` if it finds no `keys` or `state`.
   * Throws `admin/state-stale` if the project has had a state, and the folder `state` is missing or empty.
   */
  streamSet(options?: WithDefaults<StreamSetOptions>): StreamSet;
  /**
   * Moves a team to a successor stream with new keys, after a restore or the loss of its provider. It copies every
   * document and retained record, redirects clients, and closes the old stream. After any failure, call it again.
   * Throws `admin/not-confirmed`, and `admin/stream-lost` if the provider lacks the stream and `lost` is not set.
   */
  recoverStream(options: WithDefaults<RecoverOptions>): Promise<Recovery>;
  /** Reads and verifies the stream, and returns the counts and members of a recovery. It changes nothing. */
  recoverStream(options: WithDefaults<DryRunOptions>): Promise<RecoveryForecast>;
  /**
   * Recovers every tenant of `state` after a restore. It finds the lost ones by itself, and deletes deleted ones again.
   * A tenant that fails has an `error`, and the others continue. After a rejection, call it again to resume.
   * Throws `admin/not-confirmed`, and `admin/state-stale` if the provider has streams and the state has no tenant of these keys.
   */
  recoverTenants(options: WithDefaults<RecoverTenantsOptions>): Promise<TenantRecovery[]>;
  /** The tenants that `state` has for these keys, sorted by name. It does not use the provider. */
  listTenants(options?: WithDefaults<ListTenantsOptions>): Promise<Tenant[]>;
  /** Reads a stream's configuration and status. It needs no owner keys. */
  readStream(options: ChainOptions & Abortable & { streamId: string }): Promise<T.BrokerState>;
  /**
   * Reads the bytes that a stream holds on Remuda's provider, even if it is quarantined. It needs the operator token.
   * Throws `admin/no-stream`, `admin/operator-token` if `token` is refused, or `admin/unreachable`.
   */
  readUsage(options: WithDefaults<LocateOptions> & Abortable): Promise<StreamUsage>;
  /**
   * Stops an active, closed or quarantined stream, and deletes its files from Remuda's provider at once. With `keys` and
   * `state` it also deletes the streams that it has replaced, and the deletion outlasts a restore.
   * After a migration, it deletes only the old streams. Its name cannot be used again. Backups, `state` and the copies of members remain. It needs the operator token.
   * Throws `admin/no-stream`, `admin/operator-token` if `token` is refused, or `admin/unreachable`.
   */
  deleteStream(options: WithDefaults<LocateOptions> & Abortable): Promise<void>;
  /** The usage of every stream on Remuda's provider. It needs the operator token and no owner keys. */
  listStreams(options: ChainOptions & Abortable): Promise<StreamUsage[]>;
  /**
   * Makes Remuda's provider copy its data into its `--backups` folder while it runs, which can take minutes.
   * It lacks the owner's state, which `remuda stream backup` adds.
   * Check `skipped`. Throws `admin/refused` if the provider has no such folder, or cannot write it.
   */
  backUpProvider(options: ChainOptions & Abortable): Promise<Backup>;
  /** Signs a grant without the network. */
  issueGrant(issuer: Issuer, request: GrantRequest, options?: Abortable): Promise<Uint8Array>;
  /** The fields of a grant, unverified. */
  decodeGrant(grant: Uint8Array, options?: Abortable): Promise<T.StreamGrant>;
  /** The fields of a grant that the stream's admin key signed and that is in force. Clocks may differ by one minute. */
  verifyGrant(
    grant: Uint8Array,
    at: { context: string; stream: T.StreamRecord; nowMs?: T.Whole },
    options?: Abortable,
  ): Promise<T.StreamGrant>;
  /**
   * Computes a stream's id in hex from its chain, owner, and name or nonce. It does not use the network.
   * A name gives the original stream's id, even after a recovery. A name that was created after a restore starts in a successor.
   * Throws `client/invalid-argument` for an empty name, and `misuse/argument` for other malformed input.
   */
  deriveStreamId(
    of: { context: string; owner: string } & ({ ownerNonce: T.Whole } | { name: string }),
    options?: Abortable,
  ): Promise<string>;
  /**
   * Computes the id of the key stream that carries an encrypted stream's data keys, in hex.
   * Throws `misuse/argument` for malformed input.
   */
  deriveKeyStreamId(streamId: string, options?: Abortable): Promise<string>;
  /**
   * Derives the secret 32-byte key that encrypts one generation of a stream's records. `root` is `keys.root`.
   * Throws `misuse/argument` for malformed input.
   */
  deriveDataKey(of: { root: string; streamId: string; generation: T.Whole }, options?: Abortable): Promise<Uint8Array>;
  /**
   * Derives the Ed25519 key that signs a stream's key batches. `root` is `keys.root`.
   * Both results are in hex, and `seed` is secret.
   * Throws `misuse/argument` for malformed input.
   */
  deriveRotationKey(
    of: { root: string; streamId: string },
    options?: Abortable,
  ): Promise<{ seed: string; publicKey: string }>;
  /** The Ed25519 public key of a seed, such as `keys.adminSeed`. */
  derivePublicKey(seed: string, options?: Abortable): Promise<string>;
  /**
   * Encodes a chain instruction as canonical bytes. It neither signs nor submits them.
   * Throws `misuse/argument` for a malformed field, or a `decode/…` code for a value that the format forbids.
   */
  encodeInstruction(instruction: T.Instruction, options?: Abortable): Promise<Uint8Array>;
  /** Decodes the bytes of a chain instruction. Throws a `decode/…` code if they are not canonical. */
  decodeInstruction(bytes: Uint8Array, options?: Abortable): Promise<T.Instruction>;
  /** The price of a configuration under the chain's base rates for its class (§4.5). */
  basePrice(
    of: { config: T.Loose<T.StreamConfig>; rates: T.Loose<T.BaseRateClass> },
    options?: Abortable,
  ): Promise<T.Price>;
  /** The rent owed at an effective rent height (§6). Appends stop when it exceeds the escrow. */
  accruedRent(
    of: { ratePerBlock: T.Whole; lastSettledBlock: T.Whole; height: T.Whole },
    options?: Abortable,
  ): Promise<bigint>;
  /**
   * Verifies that the provider signed a price quote for this request, and returns its price, last valid block and
   * digest.
   *
   * Throws:
   * - `verify/context-mismatch` for another chain, or `verify/stream-mismatch` for another stream, owner or provider.
   * - `verify/signature` if the provider's quote key did not sign it.
   * - `verify/result-binding` if it has expired, has other terms than the request, or is below the minimum rate.
   * - A `decode/…` code or `misuse/argument` for malformed input.
   */
  verifyPriceQuote(
    quote: Uint8Array,
    request: T.QuoteRequest,
    options?: Abortable,
  ): Promise<T.Price & { validUntilBlock: bigint; digest: string }>;
}

export function adminApi(platform: Platform, withDefaults: (options: Partial<OwnerOptions>) => OwnerOptions): AdminApi {
  const { use } = platform;
  const complete = <Options>(given: WithDefaults<Options> | undefined): Options =>
    withDefaults({ ...(given as Partial<OwnerOptions>) }) as Options;
  // An operator who gives only a stream's id has no key file.
  const locate = (given: WithDefaults<LocateOptions>): LocateOptions => {
    if (!("streamId" in given) || "keys" in given) return complete<LocateOptions>(given);
    const { node, token } = withDefaults({ ...given, keys: undefined as never, state: undefined as never });
    return { ...given, node, token };
  };
  const byId = (options: ChainOptions & { streamId: string }): Target => ({
    chain: new Chain(platform, options),
    streamId: toId(options.streamId, "streamId"),
  });
  // No record is read, so only the registry can show that this is the provider of `providerKey`.
  const confirmed = (target: Target): Promise<Target> => target.chain.registry().then(() => target);
  return {
    createStream: (options) =>
      abortable({ ...options }, () => createStream(platform, complete<CreateStreamOptions>(options))),
    openStream: (options) =>
      abortable({ ...options }, () => openStream(platform, complete<OpenStreamOptions>(options), true)),
    recoverStream: ((options: RecoverOptions | DryRunOptions) =>
      abortable({ ...options }, () =>
        options?.dryRun === true
          ? forecastRecovery(platform, complete<DryRunOptions>(options))
          : recoverStream(platform, complete<RecoverOptions>(options)),
      )) as AdminApi["recoverStream"],
    streamSet: (options) => streamSet(platform, complete<StreamSetOptions>(options)),
    readStream: (options) =>
      abortable({ ...options }, () => new Chain(platform, options).read(toId(options.streamId, "streamId"))),
    recoverTenants: (options) =>
      abortable({ ...options }, () => recoverTenants(platform, complete<RecoverTenantsOptions>(options))),
    listTenants: (options) =>
      abortable({ ...options }, () => listTenants(platform, complete<ListTenantsOptions>(options))),
    readUsage: (given) =>
      abortable({ ...given }, async () => {
        const options = locate(given);
        return readUsage(await confirmed("streamId" in options ? byId(options) : await findOwner(platform, options)));
      }),
    deleteStream: (given) =>
      abortable({ ...given }, async () => {
        const options = locate(given);
        if ("streamId" in options && !("keys" in options)) return deleteStream(await confirmed(byId(options)));
        const owner = await findOwner(platform, options as OpenStreamOptions);
        return "streamId" in options
          ? deleteSelected(owner, "id")
          : deleteSelected(owner, "name", options.name.normalize());
      }),
    listStreams: (options) =>
      abortable({ ...options }, async () => {
        const chain = new Chain(platform, options);
        const streams = await listStreams(chain);
        if (options.generationsOf) await addGenerations(chain, options.generationsOf, streams);
        return streams;
      }),
    backUpProvider: (options) => abortable({ ...options }, () => backUp(new Chain(platform, options), options)),
    issueGrant: (issuer, request, options = {}) => abortable(options, () => issueGrant(platform, issuer, request)),
    decodeGrant: (grant, options) => use((wasm) => wasm.decodeGrant(grant), options),
    verifyGrant: (grant, at, options) => use((wasm) => wasm.verifyGrant(grant, { nowMs: Date.now(), ...at }), options),
    deriveStreamId: (of, options) =>
      use(
        async (wasm) => wasm.streamId("name" in of ? { ...of, ownerNonce: await ownerNonce(platform, of.name) } : of),
        options,
      ),
    deriveKeyStreamId: (streamId, options) => use((wasm) => wasm.keyStreamId(streamId), options),
    deriveDataKey: (of, options) => use((wasm) => wasm.dataKey(of), options),
    deriveRotationKey: (of, options) =>
      use((wasm) => {
        const seed = wasm.rotationSeed(of);
        return { seed, publicKey: wasm.publicKey(seed) };
      }, options),
    derivePublicKey: (seed, options) => use((wasm) => wasm.publicKey(seed), options),
    encodeInstruction: (instruction, options) => use((wasm) => wasm.encodeInstruction(instruction), options),
    decodeInstruction: (bytes, options) => use((wasm) => wasm.decodeInstruction(bytes), options),
    basePrice: (of, options) => use((wasm) => wasm.basePrice(of), options),
    accruedRent: (of, options) => use((wasm) => wasm.accruedRent(of), options),
    verifyPriceQuote: (quote, request, options) => use((wasm) => wasm.verifyPriceQuote(quote, request), options),
  };
}
