/** One stream, as its owner manages it. */
import { inheritLanes } from "../../access/succession/lineage.js";
import { lineageOf } from "../../access/succession/origin.js";
import type { AccessAnswer } from "../../access/types.js";
import { rightsOf } from "../../cbqs/page/access.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Abortable } from "../../common/abort.js";
import { abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { hexToBytes } from "../../common/hex.js";
import { allowProxy } from "../../common/proxy.js";
import type { ConfigChanges } from "../base/config.js";
import { toNumbers } from "../base/config.js";
import { adminError } from "../base/error.js";
import { publicKeyHex } from "../base/keys.js";
import { sharedRead } from "../base/shared-read.js";
import type { BrokerState, Instruction } from "../base/types.js";
import type { Admission, AuthorLookup } from "../members/access.js";
import { Access } from "../members/access.js";
import type { AdminKeyRotation } from "../members/admin-key.js";
import { rotateAdminKey } from "../members/admin-key.js";
import { enrolDevice } from "../members/devices.js";
import { checkEraseRequest, EraseRequests } from "../members/erase-requests.js";
import {
  effectsOf,
  type RemovalOptions,
  type RevocationOptions,
  revoke,
  settle,
  submitAccounted,
} from "../members/revocation.js";
import { freeShares } from "../members/shares.js";
import { requireStamps } from "../members/upgrade.js";
import { eraseFile } from "../owner/delete-file.js";
import type { DeletedDocument, DocumentName } from "../owner/documents.js";
import { deleteDocument } from "../owner/documents.js";
import { type Erased, erase } from "../owner/erase.js";
import { type ErasedAuthor, eraseAuthor } from "../owner/erase-author.js";
import { eraseMoved, type MovedOriginals } from "../owner/erase-moved.js";
import { acceptGap } from "../owner/expiry.js";
import { publishKeys } from "../owner/key-batches.js";
import type { Owner } from "../owner/owner.js";
import { override, ownerToConfigure } from "../owner/settings.js";
import { memberHolder } from "../provider/grant-nonce.js";
import type { GrantRequest } from "../provider/grants.js";
import type { StreamUsage } from "../provider/operator.js";
import { isDeletedAtProvider, readUsage } from "../provider/operator.js";
import { allowExpiry, storeConfig } from "../state/facts.js";
import { account, isClosed, requireCurrent } from "../state/generation.js";
import { awaitedBy, markClosed, migrationOf, successorOf, withoutClosing } from "../state/life-cycle.js";
import {
  checkUser,
  checkUsers,
  confirmList,
  markAdmitted,
  markRemoved,
  mayHaveAdmitted,
  memberOf,
  neverAdmitted,
} from "../state/members.js";
import { deletedStream, findCurrent, requireArrived, requireInCharge, requireNotDeleted } from "../state/standing.js";
import { type Change, isBlank, type Member, type StateFile } from "../state/state.js";
import { checkLineage, confirmLineage, type LineageOptions } from "./confirm-lineage.js";
import { deleteByHandle } from "./delete-stream.js";

/**
 * Made by `createStream` or `openStream`. It holds no connection open. Every method throws `RemudaError`.
 * After a recovery, its methods act on the successor, so a running server needs no restart.
 * For a stream that was opened by its id, only the methods for grants and members do.
 * A method that changes members or keys, or deletes records early, throws `admin/state-stale` if `state` has no record of the stream.
 */
export class StreamAdmin {
  readonly streamId: string;
  /** @internal */
  readonly state: StateFile;
  /** @internal It was passed to `migrateStream` as `from`, so the application means this stream and not its tenant. */
  isMigrationSource = false;
  readonly #access: Access;
  readonly #eraseRequests: EraseRequests;
  #successor: StreamAdmin | undefined;
  readonly #successorId = sharedRead(async () => successorOf((await this.state.load()).life));

  /** @internal */
  constructor(
    /** @internal */
    readonly owner: Owner,
    /** The chain's signing context. */
    readonly context: string,
    private readonly isEncrypted: boolean,
  ) {
    allowProxy(this);
    this.streamId = owner.streamId;
    this.state = owner.state;
    this.#access = new Access(owner, owner.state, isEncrypted);
    this.#eraseRequests = new EraseRequests(owner);
  }

  /** The stream's configuration and status, and its provider. */
  read(options: Abortable = {}): Promise<BrokerState> {
    return abortable(options, async () => {
      const selected = await this.selected();
      return selected.owner.read().catch((thrown: unknown) => selected.#explain(thrown));
    });
  }

  /** Signs a grant, without regard to the member list. A device that `access` has stored also gets the active data key on the key stream. */
  issueGrant(request: GrantRequest & Abortable): Promise<Uint8Array> {
    return abortable(request, async () => {
      const latest = await this.latest();
      const { owner } = latest;
      const state = await owner.state.load();
      requireInCharge(state);
      if (migrationOf(state.life)) throw adminError("admin/migrating");
      const { stream } = await owner.read();
      await owner.heads.update(state);
      const grant = await owner.grant(stream, request, memberHolder(state.authors));
      if (request.memberKey)
        await latest.#access.envelopes.send(state, stream, publicKeyHex(request.memberKey, "memberKey"));
      return grant;
    });
  }

  /**
   * The answer of an access endpoint. It adds a new user or device, and refuses a removed member.
   * Throws `admin/state-stale` if the state may lack a removal, and `admin/rolled-back` if the provider lacks one.
   */
  access(request: Admission & GrantRequest & AuthorLookup & Abortable): Promise<AccessAnswer> {
    return abortable(request, async () => {
      await this.owner.opening?.guard?.(checkUser(request.user));
      const asked = checkEraseRequest(request.erase);
      const latest = await this.latest();
      const answer = await latest.#access.answer(request).catch((thrown: unknown) => latest.#explain(thrown));
      // The answer has stored the member, so a later removal finds them.
      await this.owner.opening?.guard?.(request.user);
      const erasure =
        asked && (await latest.#eraseRequests.answer(asked, rightsOf(request.user, hexToBytes(answer.grant))));
      return erasure ? { ...answer, erasure } : answer;
    });
  }

  /** Names a deletion that was made in a later stream of the tenant, or without this state. */
  async #explain(thrown: unknown): Promise<never> {
    const { code } = RemudaError.from(thrown);
    if (code !== "admin/no-stream" && code !== "admin/migrating") throw thrown;
    const { streamId, state } = await findCurrent(this.owner.directory, this.streamId);
    requireNotDeleted(state);
    if (code === "admin/no-stream" && streamId === this.streamId && (await isDeletedAtProvider(this.owner)))
      throw deletedStream();
    throw thrown;
  }

  /** Every user who was ever admitted or removed. */
  members(options: Abortable = {}): Promise<Member[]> {
    return abortable(options, async () =>
      (await (await this.latest()).state.load()).members.map(
        ({ devices, formerKeys, readmissions, ...member }) => member,
      ),
    );
  }

  /**
   * Adds or readmits a user. With `memberKey`, that device receives the active data key on the key stream, and every later one
   * until the user is removed. A client of `connect(url)` needs no `memberKey`.
   */
  addMember({
    user,
    memberKey,
    ...options
  }: { user: string; memberKey?: string | Uint8Array } & Abortable): Promise<void> {
    return this.#changeMembers(options, async (owner, change) => {
      checkUser(user);
      await settle(owner, change);
      const { stream } = await owner.read();
      const device = memberKey && stream.encrypted ? publicKeyHex(memberKey, "memberKey") : null;
      if (device) await owner.chain.platform.use((wasm) => wasm.checkMemberKey(device));
      let wasRemoved = false;
      const stored = await change((state) => {
        requireInCharge(state);
        requireCurrent(state, stream);
        account(state, stream);
        const member = memberOf(state, user);
        wasRemoved = member.isRemoved;
        markAdmitted(member);
        if (device) enrolDevice(member, device);
        return state;
      });
      // The index has its own writes, which must not wait for this task.
      await owner.directory.indexMembers({ change }, stored);
      if (device) await publishKeys(owner, stream.encryptionGeneration, [device]);
      if (wasRemoved) await freeShares(owner);
    });
  }

  /**
   * Voids every grant and rotates the data key. The other members renew by themselves.
   * Throws `client/invalid-argument` for a user who has never been admitted, unless `force` is set or the state is stale.
   * The removed user keeps what they have already received. If this throws, call it again.
   */
  removeMember(user: string, options: RemovalOptions = {}): Promise<void> {
    return this.#changeMembers(options, async (owner, change) => {
      checkUser(user);
      this.#requireDurable();
      await revoke(
        owner,
        change,
        (state) => {
          requireInCharge(state);
          if (!options.force && !mayHaveAdmitted(state, user)) throw neverAdmitted(user);
          markRemoved(state, user);
        },
        options,
      );
      // A store without `compareAndSet` can lose the write to a process whose lock has expired.
      if (!(await owner.state.load()).members.some((member) => member.user === user && member.isRemoved))
        throw adminError("admin/state", "another write replaced the removal; remove the member again");
    });
  }

  /**
   * Ends `admin/state-stale`. It admits `users`, removes all other members, voids every grant and rotates the data key.
   * A forgotten removal would look like a new user, so later users need `addMember`.
   * Pass `admitNew` only if your `authorize` itself refuses everybody who was removed.
   */
  confirmMembers(
    users: readonly string[],
    options: { admitNew?: boolean } & LineageOptions & RevocationOptions = {},
  ): Promise<void> {
    return abortable(options, async () => {
      const [listed, { admitNew = false }] = [checkUsers(users, "users"), options];
      if (typeof admitNew !== "boolean") throw invalid("admitNew", "true or false", admitNew);
      this.#requireDurable();
      const lineage = checkLineage(options);
      const { owner } = await this.latest();
      const { stream } = await owner.read();
      await owner.register(stream, isBlank(await owner.state.load()));
      await confirmLineage(owner, stream, lineage);
      await this.#changeMembers(options, (owner, change) =>
        revoke(
          owner,
          change,
          (state) => {
            requireInCharge(state);
            confirmList(state, listed, admitNew);
          },
          options,
        ),
      );
    });
  }

  /**
   * Voids every grant and rotates the data key, for instance after a device was lost, or to reduce a user's rights at once.
   * A client of the access endpoint gets the new key only once `authorize` has admitted it again.
   */
  revokeGrants(options: RevocationOptions = {}): Promise<void> {
    return this.#changeMembers(options, (owner, change) => revoke(owner, change, requireInCharge, options));
  }

  /**
   * Makes snapshots need the owner's stamp in a stream that got `authors` in release 0.4.0 or earlier, and revokes
   * every grant. Only a stream on a real chain needs the call. On Remuda's provider, opening the stream does it.
   */
  upgradeAuthors(options: Abortable = {}): Promise<void> {
    return this.#changeMembers(options, (owner, change) => requireStamps(owner, change));
  }

  /**
   * Makes the stream name `keys.adminSeed` instead of an earlier seed, which voids every grant. Members renew by themselves.
   * Store the keys of `withNewAdminKey` and give them to every access endpoint first. If this throws, call it again.
   *
   * It first reads each document's snapshot, and publishes it again if only the outgoing key vouches for it. `now` skips that.
   */
  rotateAdminKey(options: { now?: boolean } & Abortable = {}): Promise<AdminKeyRotation> {
    return this.#changeStream(options, async (owner) => {
      await owner.requireKnown();
      return rotateAdminKey(owner, owner.state, options);
    });
  }

  /**
   * Changes fields of the configuration.
   * Without `retentionMs`, it throws `admin/registry-mismatch` if the provider names another one than the state.
   */
  configure(changes: ConfigChanges, options: Abortable = {}): Promise<void> {
    return this.#changeStream(options, async (found) => {
      const owner = await ownerToConfigure(found, changes);
      await override(owner, changes);
      // A migration that has finished meanwhile has taken the earlier configuration.
      const state = await owner.state.load();
      if (!awaitedBy(state.life)) requireInCharge(state);
    });
  }

  /**
   * Accepts that the provider has removed records too early. Readers then get an ordinary gap in place of `client/unexplained-gap`.
   * `floor` names the first record after the gap as `EPOCH:SEQUENCE`, and defaults to the provider's word for it.
   * Resolves to that floor, or to null if the provider has removed nothing. A later loss is not covered.
   */
  acceptGap(options: { floor?: string | undefined } & Abortable = {}): Promise<string | null> {
    return abortable(options, async () => acceptGap((await this.selected()).owner, options.floor));
  }

  /** Closes the stream for good. Nobody can read or append afterwards. */
  closeStream(options: Abortable = {}): Promise<void> {
    return this.#changeStream(options, async (found) => {
      const owner = await found.withAnyState();
      const { stream } = await owner.read();
      await owner.state.change((state) => {
        state.life = markClosed(state.life);
      });
      if (isClosed(stream)) return;
      await owner.submit({ type: "CloseStream", streamId: owner.streamId }).catch(async (thrown: unknown) => {
        if (RemudaError.from(thrown).code === "admin/operator-token")
          await owner.state.change((state) => {
            state.life = withoutClosing(state.life);
          });
        throw thrown;
      });
    });
  }

  /** The bytes that the stream holds on Remuda's provider. It needs the operator token. */
  usage(options: Abortable = {}): Promise<StreamUsage> {
    return abortable(options, async () => {
      const selected = await this.selected();
      return readUsage(selected.owner).catch((thrown: unknown) => selected.#explain(thrown));
    });
  }

  /**
   * Stops an active, closed or quarantined stream, and deletes it and the streams that it has replaced from Remuda's provider.
   * Its name cannot be used again, even after a restore. After a migration, it deletes only the old streams.
   * Throws `admin/stream-replaced` if a recovery has replaced the stream, unless it was opened by its id or by a stream set.
   * Backups, `state` and the copies of members remain. It needs the operator token.
   */
  deleteStream(options: Abortable = {}): Promise<void> {
    return abortable(options, () => deleteByHandle(this));
  }

  /**
   * Closes a Yjs document for good, and erases its edits, snapshots and files. It needs the operator token.
   * Throws `admin/no-document`, and `admin/stream-closed`: a closed stream is deleted as a whole. `now` has no effect.
   */
  deleteDocument(document: DocumentName, options: { now?: boolean } & Abortable = {}): Promise<DeletedDocument> {
    return this.#changeStream(options, async (owner) => deleteDocument(await owner.withAnyState(), document));
  }

  /**
   * Closes and erases the originals of documents and files that have verified copies elsewhere. It needs the operator token.
   * Unlike `deleteDocument`, a restore to an earlier backup brings them back, because that backup may lack the copies.
   * An unknown name or hash is no error. `goneAtMs` is the time by which the provider's data folder has no remains, or `Infinity` on PostgreSQL.
   */
  eraseMoved(originals: MovedOriginals, options: Abortable = {}): Promise<{ goneAtMs: number }> {
    return this.#changeStream(options, (owner) => eraseMoved(owner, originals));
  }

  /**
   * Erases messages and other records for good, by their `position`, with their edits, reactions and repeats. It reads their lanes.
   * Every proof stays valid, and an audit reports the erasure.
   * With `files`, the files that they name go too, unless another member has uploaded them. It needs the operator token.
   * It resolves once no read gives them. Throws `admin/no-message`, and then erases nothing. After another error, call it again.
   */
  erase(positions: string | readonly string[], options: { files?: boolean } & Abortable = {}): Promise<Erased> {
    return this.#changeStream(options, async (owner) => erase(await owner.withAnyState(), positions, options));
  }

  /**
   * Erases every record and file of a user, and the others' reactions to those messages. It reads the whole stream.
   * The user stays a member, so call `removeMember` first. The result names what stays. It needs authors and the operator token.
   * Throws `client/invalid-argument` for a user who has never been admitted. After another error, call it again.
   */
  eraseAuthor(user: string, options: Abortable = {}): Promise<ErasedAuthor> {
    return this.#changeStream(options, async (owner) => {
      await owner.requireKnown();
      return eraseAuthor(owner, user);
    });
  }

  /** The public key that signs the stream's certificates and erasure orders. A client without an access endpoint needs it as `authority`. */
  authority(options: Abortable = {}): Promise<string> {
    return abortable(options, async () => (await this.selected()).owner.authority());
  }

  /** Encodes any instruction and submits it as the owner. */
  async submit(instruction: Instruction, options: Abortable = {}): Promise<void> {
    const { voidsGrants, activatesKey } = effectsOf(instruction);
    const config = instruction.type === "UpdateStream" && instruction.streamId === this.streamId && instruction.config;
    if (voidsGrants || activatesKey) await this.owner.requireKnown();
    const { state: file } = config ? await ownerToConfigure(this.owner, config) : this.owner;
    // The provider may prune by a shorter retention before the state has it.
    if (config) await file.change((state) => allowExpiry(state, Number(config.retentionMs)));
    await (voidsGrants || activatesKey
      ? this.#exclusive(options, (change) => submitAccounted(this.owner, change, instruction))
      : abortable(options, () => this.owner.submit(instruction)));
    if (config)
      await file.change((state) => {
        storeConfig(state, toNumbers(config));
        delete state.configBlock;
      });
  }

  /**
   * A client with memory storage, every verb and every data key. Close it when you are done.
   * It halts with `client/stream-changed` once a copy has replaced the stream, or if it appends while that copy is made.
   */
  connect(options: Abortable = {}): Promise<Remuda> {
    return abortable(options, async () => {
      const selected = await this.selected();
      const [{ owner }, requests] = [selected, selected.#eraseRequests];
      requireArrived(await owner.state.load());
      const client = inheritLanes(await owner.connect(), await owner.predecessors());
      const { redirection } = await owner.state.load();
      client.session.extend({ redirection, ...lineageOf(owner.streamId, redirection) });
      client.session.extend({ eraseFile: (hash) => eraseFile(owner, hash, client.session.grant) });
      client.session.extend({ askOwner: async ({ erase }) => ({ erasure: erase && (await requests.answer(erase)) }) });
      if (options.signal?.aborted) await client.close();
      return client;
    });
  }

  #exclusive(options: Abortable, task: (change: Change) => Promise<void>): Promise<void> {
    return abortable(options, () => this.state.exclusive(task));
  }

  /** @internal The last successor of this stream. */
  async latest(): Promise<StreamAdmin> {
    if (!this.#successor) {
      const id = await this.#successorId();
      if (!id) return this;
      this.#successor ??= new StreamAdmin(this.owner.of(id), this.context, this.isEncrypted);
    }
    return this.#successor.latest();
  }

  /** @internal The stream that the name or id stands for now. */
  async selected(): Promise<StreamAdmin> {
    return this.owner.opening?.isByName ? this.latest() : this;
  }

  #changeMembers(options: Abortable, task: (owner: Owner, change: Change) => Promise<void>): Promise<void> {
    const run = async (owner: Owner): Promise<void> => {
      await owner.requireKnown();
      await owner.state.exclusive((change) => task(owner, change));
      await owner.directory.indexMembers(owner.state, await owner.state.load());
    };
    return this.#changeStream(options, run, () => this.latest());
  }

  /** Repeats the task on the successor if a recovery has finished meanwhile. */
  #changeStream<T>(options: Abortable, task: (owner: Owner) => Promise<T>, find = () => this.selected()): Promise<T> {
    return abortable(options, async () => {
      for (let stream = await find(); ; ) {
        requireNotDeleted(await stream.state.load());
        const [result, next] = [await task(stream.owner), await find()];
        if (next === stream) return result;
        stream = next;
      }
    });
  }

  #requireDurable(): void {
    if (!this.state.isDurable) throw invalid("state", "set, so that a removal outlasts this process", undefined);
  }
}
