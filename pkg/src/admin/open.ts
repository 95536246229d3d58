/** Creating and opening a stream as its owner. */
import { invalid, toId } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { enableAuthors } from "./authors.js";
import type { ChainOptions } from "./chain.js";
import { Chain } from "./chain.js";
import type { ConfigChanges } from "./config.js";
import { changeConfig, defaultConfig, toNumbers } from "./config.js";
import { adminError } from "./error.js";
import { requireKind } from "./facts.js";
import type { OwnerKeys } from "./keys.js";
import { checkOwnerKeys } from "./keys.js";
import { markRemoved } from "./members.js";
import { type NamedStream, NameRecord } from "./names.js";
import { Owner } from "./owner.js";
import type { Platform } from "./platform.js";
import type { StateStore } from "./state.js";
import { StreamAdmin } from "./stream.js";
import { rediscover } from "./succession.js";
import type { StreamClass, StreamRecord, Whole } from "./types.js";

/** What an owner needs to manage a stream: the provider's address, the owner keys and a store for members. */
export interface OwnerOptions extends ChainOptions {
  keys: OwnerKeys;
  /** Where members are recorded. A string is a folder or a `postgres://` URL in Node, and an IndexedDB name in a browser. Removal, migration and recovery need it. */
  state?: StateStore | string;
  /**
   * Switches on verified authors for good: clients sign their records, and readers get `item.author`. It needs `state`.
   * The state stores the option. Pass it at every start, so that it also outlasts a loss of the state.
   */
  authors?: boolean;
}

/** Options of `openStream`. After a recovery, `name` selects the successor. `streamId` always selects that stream. */
export type OpenStreamOptions = OwnerOptions & ({ name: string } | { streamId: string });

/** A stream by its id, or by its owner's keys and its name. */
export type LocateOptions = ChainOptions &
  ({ streamId: string } | { name: string; keys: OwnerKeys; state?: StateStore | string });

/** Options of `createStream`. An existing stream of this name must have the same `class` and `encrypted`. */
export interface CreateStreamOptions extends OwnerOptions {
  /** The owner nonce derives from it, so the same owner and name always give the same stream. */
  name: string;
  /** Defaults to `fast`. */
  class?: StreamClass;
  /** Defaults to false. */
  encrypted?: boolean;
  /** Applies to a new stream only. Use `configure` afterwards. */
  config?: ConfigChanges;
  /** The provider's account address. Defaults to the registry's. */
  provider?: string;
  initialEscrow?: Whole;
  priceQuote?: Uint8Array;
}

export async function ownerNonce({ use }: Platform, name: string): Promise<bigint> {
  if (typeof name !== "string" || !name) throw invalid("name", "a string that is not empty", name);
  return use((wasm) => BigInt(`0x${wasm.nameDigest(name.normalize()).slice(0, 16)}`));
}

/** After a recovery, a name stands for the successor. */
export async function findOwner(platform: Platform, options: OpenStreamOptions): Promise<Owner> {
  const chain = new Chain(platform, options);
  const keys = checkOwnerKeys(options.keys);
  if ("streamId" in options) return new Owner(chain, toId(options.streamId, "streamId"), keys, options.state);
  const of = {
    owner: keys.owner,
    ownerNonce: await ownerNonce(platform, options.name),
    context: await chain.context(),
  };
  const successor = await (await NameRecord.open(platform, options)).successor(of.context);
  return new Owner(chain, successor ?? (await platform.use((wasm) => wasm.streamId(of))), keys, options.state);
}

/** Finds a stream without reading its record, which a quarantined stream does not serve. */
export async function locateStream(
  platform: Platform,
  options: LocateOptions,
): Promise<{ chain: Chain; streamId: string }> {
  const { chain, streamId } =
    "streamId" in options
      ? { chain: new Chain(platform, options), streamId: toId(options.streamId, "streamId") }
      : await findOwner(platform, options);
  // No record is read, so only the registry can show that this is the provider of `providerKey`.
  await chain.registry();
  return { chain, streamId };
}

export async function manage(owner: Owner, stream: StreamRecord): Promise<StreamAdmin> {
  const { rotationKey } = await owner.publicKeys();
  await owner.adminSeed(stream);
  if (stream.encrypted && stream.rotationKey !== rotationKey) throw adminError("admin/wrong-key", "`keys.root`");
  await owner.pin(stream);
  return new StreamAdmin(owner, await owner.chain.context(), stream.encrypted);
}

export function isClosed({ status }: StreamRecord): boolean {
  return status === "closed" || status === "data-expired";
}

/** Records the stream under its name, so that it can be recovered without its provider. */
async function manageNamed(
  owner: Owner,
  stream: StreamRecord,
  options: OpenStreamOptions,
  isSuccessor = false,
): Promise<StreamAdmin> {
  const admin = await manage(owner, stream);
  if (wantsAuthors(options)) await enableAuthors(owner.state, false);
  if ("streamId" in options) return admin;
  const names = await NameRecord.open(owner.chain.platform, options);
  await names.add(admin.context, stream, { node: owner.chain.node, isSuccessor });
  const successor = isClosed(stream) ? await rediscover(owner, stream) : null;
  return successor ? manageNamed(successor, (await successor.read()).stream, options, true) : admin;
}

export async function openStream(platform: Platform, options: OpenStreamOptions): Promise<StreamAdmin> {
  const owner = await findOwner(platform, options);
  const { stream } = await owner.read();
  const known = "streamId" in options ? undefined : await knownStream(owner, options);
  // The first answer for a stream is pinned, so it must fit what the name has stood for.
  if (known && !(await owner.state.load()).facts) requireKind(known, stream);
  await inheritRemovals(owner, known);
  return manageNamed(owner, stream, options);
}

export async function createStream(platform: Platform, options: CreateStreamOptions): Promise<StreamAdmin> {
  const owner = await findOwner(platform, options);
  const known = await knownStream(owner, options);
  const isKnown = known?.streamId === owner.streamId;
  const stream = await create(owner, await ownerNonce(platform, options.name), options, isKnown);
  await inheritRemovals(owner, known);
  return manageNamed(owner, stream, options);
}

/**
 * The name's entry for this stream, or else its latest one at another provider.
 * Throws `admin/stream-lost` if the provider at this URL has had another stream of the name, as before its data went missing.
 */
async function knownStream(owner: Owner, options: OwnerOptions & { name: string }): Promise<NamedStream | undefined> {
  const { chain, streamId } = owner;
  const streams = await (await NameRecord.open(chain.platform, options)).streams();
  const own = streams.find((it) => it.streamId === streamId);
  if (own) return own;
  // Without a stored URL, only a pinned key shows that the caller means another provider.
  const lost = streams.filter(({ nodes }) => nodes?.includes(chain.node) ?? !options.providerKey).at(-1);
  if (!lost) return streams.at(-1);
  throw adminError("admin/stream-lost", `the name stands for ${lost.streamId}, but ${chain.node} gives it ${streamId}`);
}

/** A stream that takes a name at another provider admits nobody who was removed under that name. */
async function inheritRemovals(owner: Owner, known: NamedStream | undefined): Promise<void> {
  if (!known || known.streamId === owner.streamId) return;
  const { members, isListOnly } = await owner.of(known.streamId).state.load();
  await owner.state.change((state) => {
    for (const { user, isRemoved } of members)
      if (isRemoved && !state.members.some((member) => member.user === user)) markRemoved(state, user);
    if (isListOnly) state.isListOnly = true;
  });
}

/** Creates or opens the stream of an owner nonce. No name leads to it yet. */
export async function createByNonce(
  sibling: Owner,
  nonce: bigint,
  options: Omit<CreateStreamOptions, "name">,
): Promise<StreamAdmin> {
  const { chain } = sibling;
  const of = { owner: checkOwnerKeys(options.keys).owner, ownerNonce: nonce, context: await chain.context() };
  const owner = sibling.of(await chain.platform.use((wasm) => wasm.streamId(of)));
  return manage(owner, await create(owner, nonce, options));
}

function wantsAuthors({ authors = false }: Pick<OwnerOptions, "authors">): boolean {
  if (typeof authors !== "boolean") throw invalid("authors", "true or false", authors);
  return authors;
}

/** Remuda's provider tells a deleted stream from a lost one. */
export async function isDeleted({ chain, streamId }: Owner): Promise<boolean> {
  const saysDeleted = (thrown: unknown): boolean => RemudaError.from(thrown).message.includes("was deleted");
  return !chain.isIndependent && chain.operate("GET", `/streams/${streamId}`).then(() => false, saysDeleted);
}

/** The error for a stream that has existed. */
async function whyMissing(owner: Owner): Promise<RemudaError> {
  const { streamId } = owner;
  return (await isDeleted(owner))
    ? adminError("admin/refused", `The stream ${streamId} was deleted. Use another name or owner nonce.`)
    : adminError("admin/stream-lost", streamId);
}

/** `isKnown` says that the stream has existed, so it must not be created again. */
async function create(
  owner: Owner,
  nonce: bigint,
  options: Omit<CreateStreamOptions, "name">,
  isKnown = false,
): Promise<StreamRecord> {
  const { class: deliveryClass = "fast", encrypted = false } = options;
  if (deliveryClass !== "fast" && deliveryClass !== "standard")
    throw invalid("class", '"fast" or "standard"', deliveryClass);
  const config = changeConfig(defaultConfig(deliveryClass), options.config);
  let isCreated = false;
  if (!(await owner.chain.find(owner.streamId))) {
    const { redirection, members } = await owner.state.load();
    if (isKnown || redirection || members.length > 0) throw await whyMissing(owner);
    if (wantsAuthors(options)) await enableAuthors(owner.state, true);
    const { adminKey, rotationKey } = await owner.publicKeys();
    const creating = owner.submit({
      type: "CreateStream",
      ownerNonce: nonce,
      initialEscrow: options.initialEscrow ?? 0,
      adminKey,
      rotationKey: encrypted ? rotationKey : null,
      deliveryClass,
      encrypted,
      provider: options.provider ?? (await owner.chain.registry()).provider,
      config,
      priceQuote: options.priceQuote ?? null,
    });
    // Another process may have been first, or only the answer was lost.
    isCreated = await creating.then(
      () => true,
      async (thrown: unknown) => ((await owner.chain.find(owner.streamId)) ? false : Promise.reject(thrown)),
    );
  }
  const { stream } = await owner.read();
  if (stream.deliveryClass !== deliveryClass || stream.encrypted !== encrypted) {
    throw adminError(
      "admin/stream-exists",
      `it is ${stream.deliveryClass} and ${stream.encrypted ? "" : "not "}encrypted`,
    );
  }
  // State without a configuration, for instance after its loss, takes the provider's if the caller confirms the retention.
  const isConfirmed =
    options.config?.retentionMs !== undefined && Number(config.retentionMs) === Number(stream.config.retentionMs);
  if (isCreated || (isConfirmed && !(await owner.state.load()).config))
    await owner.state.change((state) => {
      state.config ??= toNumbers(isCreated ? config : stream.config);
    });
  return stream;
}
