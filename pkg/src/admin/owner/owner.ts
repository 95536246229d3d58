/** The operations that need an owner's secrets: grants, data keys, key batches and instructions. */
import type { OwnerFacts, Predecessor, Redirection } from "../../access/types.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { DataKey, KeyBatch } from "../../cbqs/types.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { MemberKey } from "../../keys/agreement.js";
import { generateHolderKey } from "../../keys/holder-key.js";
import { adminError } from "../base/error.js";
import type { OwnerKeys } from "../base/keys.js";
import { checkSecret, deriveSecret, signingKey } from "../base/keys.js";
import type { BrokerState, Instruction, StreamRecord, Verb } from "../base/types.js";
import type { Chain } from "../provider/chain.js";
import { type Holder, memberTag } from "../provider/grant-nonce.js";
import type { GrantRequest } from "../provider/grants.js";
import { issueGrant } from "../provider/grants.js";
import { whenOpen } from "../provider/session.js";
import { Directory } from "../state/directory.js";
import { expiredBeforeMs, type PinnedFacts, pin, requireFacts } from "../state/facts.js";
import { isClosed } from "../state/generation.js";
import { migrationOf } from "../state/life-cycle.js";
import { migrateOpened, migrateState } from "../state/migration.js";
import { unknownStream } from "../state/standing.js";
import { isBlank, type StateFile, type StateStore, type StreamState, scratchStore, toStore } from "../state/state.js";
import { Certificates } from "./authors.js";
import { DatedHeads, youngHeads } from "./dated-heads.js";
import type { Edits } from "./old-edits.js";
import { checkAfterOutages, findReplacement } from "./replacement.js";
import { mayHaveLinks, recallLinks, recallMissedLinks, storeMissingLinks } from "./stored-links.js";
import { recallAuthors, storeNote } from "./stream-note.js";
import { type NextSummary, Summaries } from "./summaries.js";

const ALL_VERBS: Verb[] = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"];
/** An answer with this many data keys is larger than a client accepts. */
const MAX_KEY_GENERATION = 65_536n;

/** How the application has opened a stream. It also applies to the stream's successors. */
export interface Opening {
  isByName: boolean;
  /** Certificates and the removals of a stream set are only in the state, so no second state may admit members. */
  needsOwnState: boolean;
  /** The application describes the stream in its code, so its first change makes a state without a record the stream's own. */
  takesOver: boolean;
  /** The application has passed `encrypted: false`, so an encrypted tenant may be migrated to this stream. */
  isPlainByName: boolean;
  /** The stream would be encrypted if it were new, so the provider's word alone cannot show that it is not. */
  expectsEncryption?: boolean;
  /** Throws for a user whom a stream set has removed. */
  guard: ((user: string) => Promise<void>) | undefined;
  /** Stores the name and the options in the state. */
  record(owner: Owner, stream: StreamRecord): Promise<void>;
}

export class Owner {
  readonly directory: Directory;
  readonly heads: DatedHeads = new DatedHeads(this);
  readonly summaries: Summaries = new Summaries(this);
  #isRegistered = false;
  readonly #tags = new Map<string, Promise<string>>();
  readonly #keys: OwnerKeys;
  readonly state: StateFile;
  #authority: string | undefined;
  #certificates: Certificates | undefined;
  /** Only the fields that never change are used. */
  #facts: PinnedFacts | undefined;
  #rotationKey: string | null = null;

  constructor(
    readonly chain: Chain,
    readonly streamId: string,
    keys: OwnerKeys,
    private readonly store: StateStore | string | undefined,
    readonly opening?: Opening,
  ) {
    this.#keys = keys;
    this.directory = new Directory(toStore(chain.platform, store), keys.owner);
    this.state = this.directory.stream(streamId);
  }

  /** The same owner, for another stream. */
  of(streamId: string): Owner {
    return new Owner(this.chain, streamId, this.#keys, this.store, this.opening);
  }

  async ofNonce(ownerNonce: bigint): Promise<Owner> {
    const of = { owner: this.#keys.owner, ownerNonce, context: await this.chain.context() };
    return this.of(await this.chain.platform.use((wasm) => wasm.streamId(of)));
  }

  /** The same stream, as the application has opened it. */
  with(opening: Opening | undefined): Owner {
    return Object.assign(new Owner(this.chain, this.streamId, this.#keys, this.store, opening), { state: this.state });
  }

  /** Stores the stream's facts, name and options. Later calls return false, unless the state `isGone`. */
  async register(stream: StreamRecord, isGone = false): Promise<boolean> {
    if (this.#isRegistered && !isGone) return false;
    if (mayHaveLinks(stream)) await recallMissedLinks(this, stream);
    await this.pin(stream);
    await migrateOpened(this.state, stream);
    await migrateState(this.directory);
    // A state that has created the stream knows whether it has authors.
    if (!(await this.state.load()).isUpgraded) await recallAuthors(this, stream);
    await this.opening?.record(this, stream);
    if (!isClosed(stream)) {
      await storeMissingLinks(this, stream);
      await storeNote(this);
    }
    this.#isRegistered = true;
    return true;
  }

  async #isKnown(): Promise<boolean> {
    if (this.#isRegistered || !this.state.isDurable || !isBlank(await this.state.load())) return true;
    if (this.opening?.takesOver) await this.register((await this.read()).stream);
    return this.#isRegistered;
  }

  /** Throws `admin/state-stale` for a state that has never had the stream. A change of members would lock out those of the state that does. */
  async requireKnown(): Promise<void> {
    if (!(await this.#isKnown())) throw unknownStream(this.streamId);
  }

  /**
   * The owner for a change that harms no other state. A state that has never had the stream does not store it,
   * because it would then pass for the stream's own.
   */
  async withAnyState(): Promise<Owner> {
    if (!this.store || (await this.#isKnown())) return this;
    console.warn(
      `remuda: \`state\` has no record of ${this.streamId}. The change is made, but a recovery with your servers' state can undo it.`,
    );
    const owner = new Owner(this.chain, this.streamId, this.#keys, scratchStore(this.chain.platform, this.store));
    owner.#isRegistered = true;
    return owner;
  }

  /** Throws `admin/wrong-key` unless the keys are those that the stream names. */
  async requireKeys(stream: StreamRecord): Promise<void> {
    await this.adminSeed(stream);
    await this.requireRoot(stream);
  }

  async requireRoot({ encrypted, rotationKey }: StreamRecord): Promise<void> {
    if (encrypted && rotationKey !== (await this.publicKeys()).rotationKey)
      throw adminError("admin/wrong-key", "`keys.root`");
  }

  /** A secret in hexadecimal, which only the root can derive. */
  derive(purpose: string): Promise<string> {
    return deriveSecret(this.#keys.root, purpose);
  }

  /** The streams that this one has replaced, oldest first. */
  async predecessors(): Promise<Predecessor[]> {
    return (await recallLinks(this)).redirection?.predecessors ?? [];
  }

  /** Signs with every admin seed, because a client's last grant may be from before a rotation. */
  signAsAdmin(message: Uint8Array<ArrayBuffer>): Promise<Redirection["signatures"]> {
    const { adminSeed, earlierAdminSeeds = [] } = this.#keys;
    return Promise.all(
      [adminSeed, ...earlierAdminSeeds].map(async (seed) => ({
        adminKey: await this.chain.platform.use((wasm) => wasm.publicKey(seed)),
        signature: bytesToHex(new Uint8Array(await crypto.subtle.sign("Ed25519", await signingKey(seed), message))),
      })),
    );
  }

  /** The authority's public key. It derives from the root, so certificates and orders outlast a change of the admin key. */
  async authority(): Promise<string> {
    this.#authority ??= await this.chain.platform.use(async (wasm) => wasm.publicKey(await this.#authoritySeed()));
    return this.#authority;
  }

  /** The authority as an option of a client. An owner without `root` has none. */
  async authorityOption(): Promise<{ authority?: string }> {
    return this.#keys.root === undefined ? {} : { authority: await this.authority() };
  }

  #authoritySeed(): Promise<string> {
    return deriveSecret(this.#keys.root, `remuda/author-authority/v1\n${this.streamId}`);
  }

  /** The signed orders, in hexadecimal. */
  async signOrders(orders: readonly object[]): Promise<string[]> {
    const [seed, { streamId }] = [await this.#authoritySeed(), this];
    return this.chain.platform.use((wasm) =>
      orders.map((order) => wasm.signErasureOrder({ ...order, streamId }, seed)),
    );
  }

  /** Verifies the provider's answer `work`. `known` is the summary in the state. */
  async nextSummary(work: Uint8Array, known: string | undefined, terms: object): Promise<NextSummary> {
    const of = { ...terms, context: await this.chain.context(), streamId: this.streamId };
    const seed = await this.#authoritySeed();
    return this.chain.platform.use((wasm) => wasm.nextSummary(work, known, of, seed));
  }

  /** The records that an earlier statement of the owner calls edits. Throws if the owner has not signed it for this lane. */
  async statedEdits(lane: string, statement: string): Promise<Edits> {
    const of = { authority: await this.authority(), streamId: this.streamId, lane };
    return this.chain.platform.use((wasm) => wasm.statedEdits(hexToBytes(statement), of));
  }

  /** Decodes and decrypts a record that the provider has located. */
  describeRecord({ encrypted }: StreamRecord, record: Uint8Array): Promise<unknown> {
    return this.chain.platform.use((wasm) => wasm.describeRecord(record, encrypted ? this.#keys.root : null));
  }

  async certificates(): Promise<Certificates> {
    if (this.#certificates) return this.#certificates;
    const authority = { publicKey: await this.authority(), privateKey: await signingKey(await this.#authoritySeed()) };
    this.#certificates = new Certificates(this, authority);
    return this.#certificates;
  }

  /** The provider's record. Throws `admin/registry-mismatch` if it contradicts the pinned facts. */
  async read(): Promise<BrokerState> {
    const current = await this.chain.read(this.streamId);
    await this.#check(current.stream);
    return current;
  }

  /** Stores the stream's facts at first use, and compares the record with them. */
  async pin(stream: StreamRecord): Promise<void> {
    await this.#check(stream);
    if (this.#facts || this.chain.isIndependent) return;
    const context = await this.chain.context();
    await this.state.change((state) => pin(state, context, stream));
    await this.#check(stream);
  }

  async #check(stream: StreamRecord): Promise<void> {
    this.#facts ??= (await this.state.load()).facts;
    if (this.#facts) requireFacts(this.#facts, await this.chain.context(), stream);
    // Each generation costs a derived key.
    if (stream.encryptionGeneration > MAX_KEY_GENERATION)
      throw adminError("admin/registry-mismatch", `it names the key generation ${stream.encryptionGeneration}`);
  }

  /** The facts that a client compares its chain reads with. */
  async clientFacts(state: StreamState): Promise<OwnerFacts | undefined> {
    const [{ facts }, beforeMs, [head]] = [state, expiredBeforeMs(state), youngHeads(state)];
    if (!facts) return undefined;
    this.#rotationKey ??= facts.encrypted ? (await this.publicKeys()).rotationKey : null;
    return {
      class: facts.class,
      providerKey: facts.providerKey,
      rotationKey: this.#rotationKey,
      ...(state.appliedErasures && { erasures: state.appliedErasures.orders }),
      adminKeys: facts.hasAllAdminKeys ? [...facts.earlierAdminKeys, facts.adminKey] : null,
      ...(beforeMs !== undefined && { expiredBeforeMs: beforeMs }),
      ...(state.expiry?.hasPredecessors && { hasPredecessors: true }),
      ...(state.expiry?.undatedFloor && { undatedFloor: state.expiry.undatedFloor }),
      ...(state.expiry?.acceptedFloor && { acceptedFloor: state.expiry.acceptedFloor }),
      ...(head && { retainedFrom: head.point }),
      nowMs: Date.now(),
    };
  }

  /** The facts for a client on the owner's own clock. */
  async #ownFacts(state: StreamState): Promise<OwnerFacts | undefined> {
    const facts = await this.clientFacts(state);
    return facts && { ...facts, offsetMs: 0 };
  }

  submit(instruction: Instruction): Promise<void> {
    return this.chain.submit(instruction, this.#keys.owner);
  }

  publicKeys(): Promise<{ adminKey: string; rotationKey: string }> {
    return this.chain.platform.use(async (wasm) => ({
      adminKey: wasm.publicKey(this.#keys.adminSeed),
      rotationKey: wasm.publicKey(await this.#rotationSeed()),
    }));
  }

  /** Whether the keys hold a replaced admin seed. */
  get hasEarlierAdminSeeds(): boolean {
    return Boolean(this.#keys.earlierAdminSeeds?.length);
  }

  /** The seed of the admin key that the stream names. During a rotation that is an earlier one. */
  adminSeed({ adminKey }: StreamRecord): Promise<string> {
    const { adminSeed, earlierAdminSeeds = [] } = this.#keys;
    return this.chain.platform.use((wasm) => {
      const seed = [adminSeed, ...earlierAdminSeeds].find((it) => wasm.publicKey(it) === adminKey);
      if (seed) return seed;
      throw adminError("admin/wrong-key", "`keys.adminSeed`; if it was rotated, load the new keys");
    });
  }

  async grant(stream: StreamRecord, request: GrantRequest, holder: Holder = "member"): Promise<Uint8Array> {
    if (isClosed(stream)) throw adminError("admin/stream-closed", this.streamId);
    return issueGrant(
      this.chain.platform,
      { context: await this.chain.context(), stream, adminSeed: await this.adminSeed(stream), root: this.#keys.root },
      request,
      this.chain.providerLagMs,
      request.documents && (await this.predecessors()),
      holder,
    );
  }

  /** The tag by which the provider knows a user of this stream. */
  memberTag(user: string): Promise<string> {
    const tag = this.#tags.get(user) ?? memberTag(this.#secret, this.streamId, user);
    this.#tags.set(user, tag);
    return tag;
  }

  /** A digest that only the owner can compute. Unlike `derive`, it needs no root. */
  keyedDigest(text: string): Promise<string> {
    return deriveSecret(this.#secret, text);
  }

  get #secret(): string {
    const { root, adminSeed } = this.#keys;
    return checkSecret(root ?? adminSeed, root ? "root" : "adminSeed");
  }

  async readKeyStream(): Promise<StreamRecord> {
    const id = await this.chain.platform.use((wasm) => wasm.keyStreamId(this.streamId));
    return (await this.chain.read(id)).stream;
  }

  /** The data keys from generation `first` to the active one. */
  async dataKeys({ encryptionGeneration }: Pick<StreamRecord, "encryptionGeneration">, first = 0n): Promise<DataKey[]> {
    const keys: DataKey[] = [];
    for (let generation = first; generation <= encryptionGeneration; generation++)
      keys.push({ generation, key: await this.#dataKey(generation) });
    return keys;
  }

  /**
   * A client in memory, with every verb and every data key. With `follower` it also connects to the key stream.
   * `record` is the result of a `read` that the caller has just made.
   */
  async connect(
    follower?: { memberKey: MemberKey; onlyPublishes: boolean },
    isOwner = false,
    onlyReads = false,
    record?: BrokerState,
  ): Promise<Remuda> {
    const { chain, streamId } = this;
    const { client } = chain.platform;
    const [state, holder, member] = await Promise.all([
      record ?? this.read(),
      generateHolderKey(),
      follower?.memberKey ?? client.generateMemberKey(),
    ]);
    const request = { holderKey: holder.publicKey, memberKey: member.publicKey, verbs: ALL_VERBS, mayErase: true };
    const kind = isOwner ? "owner" : "server";
    const isApplication = !onlyReads && !isOwner && !follower;
    // A record that the application appends during a copy could miss it.
    const grantFor = async (stream: StreamRecord): Promise<Uint8Array> => {
      const stored = isApplication ? await this.state.load() : null;
      await Promise.all([stored && this.heads.update(stored), !isOwner && !follower && this.summaries.update(stream)]);
      const isLocked = onlyReads || (stored && migrationOf(stored.life));
      return this.grant(stream, isLocked ? { ...request, verbs: ["CONSUME", "REPLAY"] } : request, kind);
    };
    const endpoint = chain.ownEndpoint(state);
    const own = await this.state.load();
    const { authors } = own;
    // A client waits while the provider lacks its newest key. A rotation or a recovery must work on a restored provider.
    const keysFor = async ({ encryptionGeneration }: StreamRecord): Promise<DataKey[]> => {
      const { facts, life } = await this.state.load();
      // A publisher of keys reads no record.
      if (follower) return this.dataKeys({ encryptionGeneration }, encryptionGeneration);
      const activated = BigInt(migrationOf(life) ? 0 : (facts?.keyGeneration ?? 0));
      return this.dataKeys({
        encryptionGeneration: activated > encryptionGeneration ? activated : encryptionGeneration,
      });
    };
    const certificates = authors && (await this.certificates());
    const connecting: Promise<Remuda> = client.connect({
      node: chain.node,
      context: await chain.context(),
      streamId,
      class: state.stream.deliveryClass,
      providerKey: state.stream.providerSigningKey,
      ...(await this.authorityOption()),
      facts: await this.#ownFacts(own),
      signer: holder.privateKey,
      grant: await grantFor(state.stream),
      renewGrant: async () => {
        const replaced = isApplication && (await this.#haltIfReplaced(await connecting));
        if (replaced) throw replaced;
        const { stream } = await this.read();
        (await connecting).session.facts = await this.#ownFacts(await this.state.load());
        if (stream.encrypted) for (const key of await keysFor(stream)) await (await connecting).addDataKey(key);
        return grantFor(stream);
      },
      storage: "memory",
      laneNames: true,
      staleAppends: "reseal",
      ...(chain.readChain && { readChain: chain.readChain }),
      ...(endpoint && { allowLoopback: true, endpoint: [endpoint.replace("http", "ws"), endpoint] }),
      ...(state.stream.encrypted && { dataKeys: await keysFor(state.stream) }),
      ...(follower && {
        keyStream: { ...follower, grant: await this.grant(await this.readKeyStream(), request, "server") },
      }),
    });
    if (authors) certificates?.attach(await connecting, authors);
    if (isApplication) checkAfterOutages(await connecting, async () => this.#haltIfReplaced(await connecting));
    return connecting;
  }

  /** Resolves to the error of the halt, if there is one. */
  async #haltIfReplaced(remuda: Remuda): Promise<Error | null> {
    const error = await findReplacement(this.state, remuda);
    if (!error || remuda.ended) return error;
    const halting = remuda.halt(error);
    remuda.report(error);
    await halting;
    return error;
  }

  /** Runs `task` with a client of `connect` that has a session and no member's share, and closes that client afterwards. */
  async withClient<T>(task: (remuda: Remuda) => Promise<T>): Promise<T> {
    const remuda = await this.connect(undefined, true);
    try {
      await whenOpen(remuda);
      return await task(remuda);
    } finally {
      await remuda.close({ discard: true });
    }
  }

  /** The data key of a generation, and the key that signs its batches. */
  async batchKeys(generation: bigint): Promise<Pick<KeyBatch, "dataKey" | "rotationKey">> {
    return { dataKey: await this.#dataKey(generation), rotationKey: await signingKey(await this.#rotationSeed()) };
  }

  #dataKey(generation: bigint): Promise<Uint8Array> {
    return this.chain.platform.use((wasm) =>
      wasm.dataKey({ root: this.#keys.root, streamId: this.streamId, generation }),
    );
  }

  #rotationSeed(): Promise<string> {
    return this.chain.platform.use((wasm) => wasm.rotationSeed({ root: this.#keys.root, streamId: this.streamId }));
  }
}
