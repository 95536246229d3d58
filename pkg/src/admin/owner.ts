/** The operations that need an owner's secrets: grants, data keys, key batches and instructions. */
import type { OwnerFacts, Predecessor, Redirection } from "../access/types.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { DataKey } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import type { MemberKey } from "../keys/agreement.js";
import { generateHolderKey } from "../keys/holder-key.js";
import { Certificates } from "./authors.js";
import type { Chain } from "./chain.js";
import { TIMEOUT_MS } from "./chain.js";
import { adminError } from "./error.js";
import { type PinnedFacts, pin, requireFacts } from "./facts.js";
import { memberTag } from "./grant-nonce.js";
import type { GrantRequest } from "./grants.js";
import { issueGrant } from "./grants.js";
import type { OwnerKeys } from "./keys.js";
import { checkSecret, deriveSecret, signingKey } from "./keys.js";
import { whenOpen } from "./session.js";
import { openState, type StateFile, type StateStore, type StreamState } from "./state.js";
import type { BrokerState, Instruction, StreamRecord, Verb } from "./types.js";

const ALL_VERBS: Verb[] = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"];
/** A new client meets these until it has read the key stream to its end, which the protocol does not announce. */
const BEHIND = ["encryption/membership-unknown", "provider/invalid-key-batch", "verify/key-batch-predecessor"];
/** An answer with this many data keys is larger than a client accepts. */
const MAX_KEY_GENERATION = 65_536n;

export class Owner {
  readonly #keys: OwnerKeys;
  readonly state: StateFile;
  #certificates: Certificates | undefined;
  /** Only the fields that never change are used. */
  #facts: PinnedFacts | undefined;
  #rotationKey: string | null = null;

  constructor(
    readonly chain: Chain,
    readonly streamId: string,
    keys: OwnerKeys,
    private readonly store: StateStore | string | undefined,
  ) {
    this.#keys = keys;
    this.state = openState(chain.platform, store, streamId);
  }

  /** The same owner, for another stream. */
  of(streamId: string): Owner {
    return new Owner(this.chain, streamId, this.#keys, this.store);
  }

  /** The streams that this one has replaced, oldest first. */
  async predecessors(): Promise<Predecessor[]> {
    return (await this.state.load()).redirection?.predecessors ?? [];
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

  /** The authority's key derives from the root, so certificates outlast a change of the admin key. */
  async certificates(): Promise<Certificates> {
    if (this.#certificates) return this.#certificates;
    const seed = await deriveSecret(this.#keys.root, `remuda/author-authority/v1\n${this.streamId}`);
    const publicKey = await this.chain.platform.use((wasm) => wasm.publicKey(seed));
    this.#certificates = new Certificates(this.streamId, this.state, { publicKey, privateKey: await signingKey(seed) });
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
  async clientFacts({ facts }: StreamState): Promise<OwnerFacts | undefined> {
    if (!facts) return undefined;
    this.#rotationKey ??= facts.encrypted ? (await this.publicKeys()).rotationKey : null;
    return {
      class: facts.class,
      providerKey: facts.providerKey,
      rotationKey: this.#rotationKey,
      adminKeys: facts.hasAllAdminKeys ? [...facts.earlierAdminKeys, facts.adminKey] : null,
    };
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

  async grant(stream: StreamRecord, request: GrantRequest, isOwner = false): Promise<Uint8Array> {
    if (stream.status === "closed" || stream.status === "data-expired")
      throw adminError("admin/stream-closed", this.streamId);
    return issueGrant(
      this.chain.platform,
      { context: await this.chain.context(), stream, adminSeed: await this.adminSeed(stream), root: this.#keys.root },
      request,
      this.chain.providerLagMs,
      request.documents && (await this.predecessors()),
      isOwner,
    );
  }

  /** The tag by which the provider knows a user of this stream. */
  memberTag(user: string): Promise<string> {
    const { root, adminSeed } = this.#keys;
    return memberTag(checkSecret(root ?? adminSeed, root ? "root" : "adminSeed"), this.streamId, user);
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

  /** A client in memory, with every verb and every data key. With `follower` it also follows the key stream. */
  async connect(follower?: MemberKey, isOwner = false): Promise<Remuda> {
    const { chain, streamId } = this;
    const { client } = chain.platform;
    const [state, holder, member] = await Promise.all([
      this.read(),
      generateHolderKey(),
      follower ?? client.generateMemberKey(),
    ]);
    const request = { holderKey: holder.publicKey, memberKey: member.publicKey, verbs: ALL_VERBS };
    const endpoint = chain.plainEndpoint(state);
    const own = await this.state.load();
    const { authors } = own;
    // A client waits while the provider lacks its newest key. A rotation or a recovery must work on a restored provider.
    const keysFor = async ({ encryptionGeneration }: StreamRecord): Promise<DataKey[]> => {
      const { facts, migration } = await this.state.load();
      const activated = BigInt(follower || migration ? 0 : (facts?.keyGeneration ?? 0));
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
      facts: await this.clientFacts(own),
      signer: holder.privateKey,
      grant: await this.grant(state.stream, request, isOwner),
      renewGrant: async () => {
        const { stream } = await this.read();
        if (stream.encrypted) for (const key of await keysFor(stream)) await (await connecting).addDataKey(key);
        return this.grant(stream, request, isOwner);
      },
      storage: "memory",
      laneNames: true,
      staleAppends: "reseal",
      ...(chain.readChain && { readChain: chain.readChain }),
      ...(endpoint && { allowLoopback: true, endpoint: [endpoint.replace("http", "ws"), endpoint] }),
      ...(state.stream.encrypted && { dataKeys: await keysFor(state.stream) }),
      ...(follower && {
        keyStream: { memberKey: follower, grant: await this.grant(await this.readKeyStream(), request) },
      }),
    });
    if (authors) certificates?.attach(await connecting, authors);
    return connecting;
  }

  /** Runs `task` with a client of `connect` that has a session and no member's share, and closes that client afterwards. */
  async withClient<T>(task: (remuda: Remuda) => Promise<T>): Promise<T> {
    const remuda = await this.connect(undefined, true);
    try {
      await whenOpen(remuda);
      return await task(remuda);
    } finally {
      await remuda.close();
    }
  }

  /** Encrypts a generation's data key to `memberKeys` on the key stream, and returns the provider's receipt. */
  async publishKeys(generation: bigint, memberKeys: string[]): Promise<Uint8Array> {
    const own = await this.chain.platform.client.generateMemberKey();
    const batch = {
      generation,
      // A batch cannot be empty (§9.4), so without members it goes to a key that is thrown away.
      recipients: memberKeys.length > 0 ? memberKeys.map(hexToBytes) : [own.publicKey],
      dataKey: await this.#dataKey(generation),
      rotationKey: await signingKey(await this.#rotationSeed()),
    };
    const remuda = await this.connect(own);
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    let obstacle = "no answer";
    remuda.addEventListener("failure", ({ detail }) => {
      obstacle = detail.failure.meaning;
    });
    try {
      for (let delayMs = 20; ; delayMs = Math.min(delayMs * 2, 500)) {
        await remuda.wait(delayMs);
        try {
          return await remuda.publishKeyBatch(batch, { signal });
        } catch (thrown) {
          if (signal.aborted) throw adminError("admin/unreachable", `the key batch was not published: ${obstacle}`);
          if (!BEHIND.includes(RemudaError.from(thrown).code)) throw thrown;
        }
      }
    } finally {
      await remuda.close();
    }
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
