/** Resolving a name to its stream, and opening that stream as its owner. */
import { invalid, toId } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import type { ConfigChanges } from "../base/config.js";
import { adminError } from "../base/error.js";
import type { OwnerKeys } from "../base/keys.js";
import { checkOwnerKeys } from "../base/keys.js";
import type { StreamClass, StreamRecord, Whole } from "../base/types.js";
import { upgrade } from "../members/upgrade.js";
import { enableAuthors } from "../owner/authors.js";
import { type Creation, create } from "../owner/create.js";
import { pinExpiry } from "../owner/expiry.js";
import { type Opening, Owner } from "../owner/owner.js";
import { applyDeclared } from "../owner/settings.js";
import { mayHaveLinks, recallLinks } from "../owner/stored-links.js";
import { findNote } from "../owner/stream-note.js";
import type { ChainOptions } from "../provider/chain.js";
import { Chain } from "../provider/chain.js";
import { isDeletedAtProvider } from "../provider/operator.js";
import type { Platform } from "../provider/platform.js";
import { NOT_IN_BACKUP } from "../records/copy-places.js";
import type { Summary } from "../state/directory.js";
import { requireKind } from "../state/facts.js";
import { isClosed } from "../state/generation.js";
import { recordCopy, replaceBy, successorOf } from "../state/life-cycle.js";
import { markRemoved } from "../state/members.js";
import { type NamedStream, requireSameName } from "../state/names.js";
import { deletedStream, findCurrentOf, requireNotDeleted, type StoredStream, wasDeleted } from "../state/standing.js";
import { isBlank, type StateStore } from "../state/state.js";
import { noteOpened } from "./opened.js";
import { StreamAdmin } from "./stream.js";
import { signRedirection } from "./succession.js";
import { createLinked, rediscover, reserveId } from "./successor-link.js";

/** What an owner needs to manage a stream: the provider's address, the owner keys and a store for members. */
export interface OwnerOptions extends ChainOptions {
  keys: OwnerKeys;
  /** Where members are recorded. A string is a folder or a `postgres://` URL in Node, and an IndexedDB name in a browser. Removal, migration and recovery need it. */
  state?: StateStore | string;
  /**
   * Verified authors: clients sign their records, and readers get `item.author`. It needs `state`.
   * A new stream has them unless this is false. An existing stream stays as it is, unless true switches them on for good.
   */
  authors?: boolean;
}

/**
 * Options in which Node.js finds the omitted ones as the commands do.
 *
 * - `node`: `REMUDA_URL`, then `http://127.0.0.1:8339`.
 * - `token`: `REMUDA_OPERATOR_TOKEN`, unless `submit` is given.
 * - `keys`: the file `REMUDA_KEYS_FILE`, then the file of `remuda keygen`.
 * - `state`: `REMUDA_STATE`, then the project's folder. With `state: undefined`, it is in memory.
 */
export type WithDefaults<Options> = Options extends unknown
  ? Options | (Omit<Options, Defaulted> & Partial<Pick<Options, Defaulted & keyof Options>>)
  : never;

type Defaulted = "node" | "keys" | "state";

/** Options of `openStream`. After a recovery, `name` selects the successor. `streamId` always selects that stream. */
export type OpenStreamOptions = OwnerOptions & ({ name: string } | { streamId: string });

/** A stream by its id, or by its owner's keys and its name. */
export type LocateOptions = ChainOptions &
  ({ streamId: string } | { name: string; keys: OwnerKeys; state?: StateStore | string });

/** Options of `createStream`. An omitted option accepts an existing stream as it is. A given `class` or `encrypted` must match it. */
export interface CreateStreamOptions extends OwnerOptions {
  /** The owner nonce derives from it, so the same owner and name always give the same stream. */
  name: string;
  /** A new stream is `fast` by default. */
  class?: StreamClass;
  /** A new stream is encrypted unless this is false. */
  encrypted?: boolean;
  /**
   * A new stream on Remuda's provider keeps its records, unless this sets `retentionMs`.
   * An existing stream gets the fields that have changed since the last start. Until then, `configure` overrides them.
   */
  config?: ConfigChanges;
  /** The provider's account address. Defaults to the registry's. */
  provider?: string;
  initialEscrow?: Whole;
  priceQuote?: Uint8Array;
}

/** The stream set that opens a stream. */
export interface SetMembership {
  startedAtMs: number;
  guard: NonNullable<Opening["guard"]>;
}

export async function ownerNonce({ use }: Platform, name: string): Promise<bigint> {
  if (typeof name !== "string" || !name) throw invalid("name", "a string that is not empty", name);
  return use((wasm) => BigInt(`0x${wasm.nameDigest(name.normalize()).slice(0, 16)}`));
}

/** The owner of the stream that a name has at this provider before any recovery. */
export async function findFirst(platform: Platform, options: OwnerOptions & { name: string }): Promise<Owner> {
  const [chain, keys] = [new Chain(platform, options), checkOwnerKeys(options.keys)];
  const of = {
    owner: keys.owner,
    ownerNonce: await ownerNonce(platform, options.name),
    context: await chain.context(),
  };
  return new Owner(chain, await platform.use((wasm) => wasm.streamId(of)), keys, options.state);
}

/** Resolves a name from the state alone, so it also works for a stream that the provider cannot serve. */
export async function findOwner(platform: Platform, options: OpenStreamOptions): Promise<Owner> {
  if ("streamId" in options) {
    const chain = new Chain(platform, options);
    return new Owner(chain, toId(options.streamId, "streamId"), checkOwnerKeys(options.keys), options.state);
  }
  let owner = await findFirst(platform, options);
  const [context, record] = [await owner.chain.context(), await owner.directory.record(options.name)];
  const latest = (await record.streams()).filter((it) => it.context === context && it.isSuccessor).at(-1);
  if (latest) owner = owner.of(latest.streamId);
  for (;;) {
    const { life, name = options.name.normalize() } = await owner.state.load();
    // An owner nonce has only 64 bits of the name's digest.
    requireSameName(name, options.name.normalize());
    const successor = successorOf(life);
    if (!successor) return owner;
    owner = owner.of(successor);
  }
}

/** A handle that stays with this stream. */
export async function manage(owner: Owner, stream: StreamRecord): Promise<StreamAdmin> {
  await owner.requireKeys(stream);
  await owner.pin(stream);
  return new StreamAdmin(owner, await owner.chain.context(), stream.encrypted);
}

/** Without `upgrades`, it submits nothing to the provider. */
export async function openStream(
  platform: Platform,
  options: OpenStreamOptions,
  upgrades = false,
): Promise<StreamAdmin> {
  const owner = await findOwner(platform, options);
  const state = await owner.state.load();
  requireNotDeleted(state);
  const { stream } = await owner.read().catch((thrown: unknown) => explainAbsence(owner, thrown));
  const known = "streamId" in options ? undefined : await knownStream(owner, options);
  // The first answer for a stream is pinned, so it must fit what the name has stood for.
  if (known && !state.facts) requireKind(known, stream);
  if (upgrades) platform.recordState({ ...options, keys: checkOwnerKeys(options.keys) });
  return open(owner, stream, opening(options, upgrades), known?.streamId === owner.streamId);
}

/** The stream may have been deleted with another state. */
async function explainAbsence(owner: Owner, thrown: unknown): Promise<never> {
  const isDeleted = RemudaError.from(thrown).code === "admin/no-stream" && (await isDeletedAtProvider(owner));
  throw isDeleted ? deletedStream("the provider says that it was deleted") : thrown;
}

export async function createStream(
  platform: Platform,
  options: CreateStreamOptions,
  set?: SetMembership,
): Promise<StreamAdmin> {
  const startedAtMs = set?.startedAtMs ?? Date.now();
  const how = opening(options, true, { config: options?.config, startedAtMs, set });
  const project = { ...options, keys: checkOwnerKeys(options.keys) };
  platform.requireState(project);
  let owner = await findOwner(platform, options);
  const latest = await findElsewhere(owner, options.name);
  if (latest?.state.life.phase === "deleted" || (await owner.state.load()).life.phase === "deleted")
    throw wasDeleted(owner.streamId);
  if (!latest && (await succeedForgotten(owner, options, startedAtMs))) owner = await findOwner(platform, options);
  // Another process may have given a new name its successor since the first look.
  else if (latest && latest.streamId !== owner.streamId) owner = await findOwner(platform, options);
  const known = await knownStream(owner, options);
  const isKnown = known?.streamId === owner.streamId;
  const current = isKnown ? undefined : latest;
  const awaits = current?.streamId === owner.streamId ? undefined : current?.streamId;
  const kind = current && awaits ? await kindOfTenant(owner, options, current) : options;
  const stream = await create(owner, await ownerNonce(platform, options.name), kind, {
    isKnown,
    awaits,
    startedAtMs,
  });
  if (known && isKnown) requireKind(known, stream);
  const admin = await open(owner, stream, { ...how, expectsEncryption: kind.encrypted !== false }, isKnown);
  platform.recordState(project);
  return admin;
}

/** A tenant's stream at another provider is the same tenant, so an omitted option stays as it is. */
async function kindOfTenant(owner: Owner, options: Creation, { state }: StoredStream): Promise<Creation> {
  const { facts, authors } = state;
  if (!facts || (await owner.chain.find(owner.streamId))) return options;
  return {
    ...options,
    class: options.class ?? facts.class,
    encrypted: options.encrypted ?? facts.encrypted,
    authors: options.authors ?? authors !== undefined,
  };
}

/**
 * After a restore, a name that looks new may have had a stream that only its devices remember. It therefore starts in
 * a successor of that stream, to which those devices bring their data. Returns false if there was no restore.
 */
async function succeedForgotten(
  { chain, directory }: Owner,
  options: CreateStreamOptions,
  startedAtMs: number,
): Promise<boolean> {
  const { restore }: Summary = await (await directory.summary()).load();
  if (!restore || chain.isIndependent) return false;
  const first = await findFirst(chain.platform, options);
  const [found, old] = [await chain.find(first.streamId), await first.state.load()];
  if (found ? isClosed(found.stream) || !successorOf(old.life) : await isDeletedAtProvider(first)) return true;
  const successor = await createLinked(first, restore.salt, options, { startedAtMs });
  const to = { context: await chain.context(), streamId: successor.streamId };
  const life = recordCopy(old.life, { target: to.streamId, step: "redirect", places: NOT_IN_BACKUP });
  const redirection = await signRedirection(first, { ...old, life }, to, true);
  await successor.state.change((state) => {
    if (state.redirection) return;
    state.redirection = redirection;
    for (const user of restore.removed) markRemoved(state, user);
  });
  await (await directory.record(options.name)).addCopy(first.streamId);
  await first.state.change((state) => {
    state.life = replaceBy(state.life, to.streamId);
  });
  await reserveFirst(chain.platform, options, restore.salt);
  return true;
}

/** Closes the first id of a name with a link to its successor. The state's record of that id stays as it is. */
export async function reserveFirst(platform: Platform, options: CreateStreamOptions, salt: number): Promise<void> {
  const stateless = await findFirst(platform, { ...options, state: new Map<string, string>() });
  await reserveId(stateless, await ownerNonce(platform, options.name), options, salt);
}

/** A state that has no record of the stream stays unchanged, until it admits or confirms a member. */
async function open(found: Owner, stream: StreamRecord, how: Opening, isKnown: boolean): Promise<StreamAdmin> {
  let owner = found.with(how);
  const links = mayHaveLinks(stream) ? await recallLinks(owner) : undefined;
  const replacement = links?.life.phase === "recovered" && isBlank(links) ? owner.of(links.life.successor) : null;
  const successor = how.isByName ? ((await rediscover(owner, stream)) ?? replacement) : null;
  if (successor) return open(successor, (await successor.read()).stream, how, false);
  await owner.requireKeys(stream);
  const state = await owner.state.load();
  const hasRecord = isKnown || state.facts !== undefined || state.members.length > 0;
  // The state does not say whether a creation that it has begun asked for encryption.
  const isAsCreated = state.creations !== undefined && (stream.encrypted || !how.expectsEncryption);
  if (!hasRecord && !isAsCreated) owner = await withNote(owner, stream, how);
  if (isKnown || !owner.state.isDurable || !isBlank(await owner.state.load())) await owner.register(stream);
  const admin = new StreamAdmin(owner, await owner.chain.context(), stream.encrypted);
  noteOpened(admin);
  return admin;
}

/** The owner of a stream that the state does not know. The owner's note at the provider stands in for omitted options. */
async function withNote(owner: Owner, stream: StreamRecord, how: Opening): Promise<Owner> {
  if (owner.chain.isIndependent || isClosed(stream)) return owner;
  const note = await findNote(owner, stream);
  if (how.expectsEncryption && !stream.encrypted && note?.encrypted !== false)
    throw adminError(
      "admin/stream-exists",
      "the provider says that it is not encrypted, and `state` has no record of it; if that is right, pass `encrypted: false`",
    );
  return note?.authors ? owner.with({ ...how, needsOwnState: true, takesOver: false }) : owner;
}

/** The call of `createStream`, whose options describe the stream. */
interface Code {
  config: ConfigChanges | undefined;
  startedAtMs: number;
  set: SetMembership | undefined;
}

function opening(options: OpenStreamOptions & Pick<Creation, "encrypted">, upgrades: boolean, code?: Code): Opening {
  const { authors = false, encrypted, state } = { ...options };
  if (typeof authors !== "boolean") throw invalid("authors", "true or false", authors);
  if (authors && state === undefined)
    throw invalid("state", "set with `authors`, so that certificates outlast this process", undefined);
  return {
    isByName: !("streamId" in { ...options }),
    needsOwnState: authors || code?.set !== undefined,
    takesOver: code !== undefined && !authors && !code.set,
    isPlainByName: encrypted === false,
    guard: code?.set?.guard,
    async record(owner, stream) {
      await pinExpiry(owner, stream);
      if (authors) await enableAuthors(owner.state);
      if (!("streamId" in options)) await recordName(owner, stream, options.name, code);
      if (code) await applyDeclared(owner, stream, code.config, code.startedAtMs);
      if (upgrades) await upgrade(owner, stream, code && { ...code.config });
    },
  };
}

async function recordName(owner: Owner, stream: StreamRecord, spelling: string, code: Code | undefined): Promise<void> {
  const [name, record] = [spelling.normalize(), await owner.directory.record(spelling)];
  if (code) await record.claim();
  const stored = await owner.state.load();
  if (stored.name !== name || stored.creations)
    await owner.state.change((state) => {
      state.name ??= name;
      requireSameName(state.name, name);
      delete state.creations;
    });
  await record.add(owner.chain, stream, stream.ownerNonce !== (await ownerNonce(owner.chain.platform, name)));
  if (code?.set && stored.indexedMembers === undefined) await owner.directory.enlist(owner.state, name);
}

/**
 * The name's entry for this stream, or else its latest one at another provider.
 * Throws `admin/stream-lost` if the provider at this URL has had another stream of the name, as before its data went missing.
 */
async function knownStream(owner: Owner, options: OwnerOptions & { name: string }): Promise<NamedStream | undefined> {
  const { chain, streamId } = owner;
  const streams = await (await owner.directory.record(options.name)).streams();
  const own = streams.find((it) => it.streamId === streamId);
  // A recovery lists its successor a moment after it has linked to it.
  if (own || (await owner.state.load()).redirection) return own;
  // Without a stored URL, only a pinned key shows that the caller means another provider.
  const lost = streams.filter(({ nodes }) => nodes?.includes(chain.usualNode) ?? !options.providerKey).at(-1);
  if (!lost) return streams.at(-1);
  throw adminError("admin/stream-lost", `the name stands for ${lost.streamId}, but ${chain.node} gives it ${streamId}`);
}

/** The stream that has the name now, at any provider, under these keys or those that they have replaced. */
async function findElsewhere({ directory }: Owner, name: string): Promise<StoredStream | undefined> {
  for (const keys of [directory, ...(await directory.earlier())]) {
    const current = await findCurrentOf(directory, await (await keys.record(name)).streams());
    if (current) return current;
  }
  return undefined;
}
