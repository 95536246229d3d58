/** One stream, as its owner manages it. */
import type { AccessAnswer } from "../access/types.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { bytesToHex } from "../common/hex.js";
import type { AdminKeyRotation } from "./admin-key.js";
import { rotateAdminKey } from "./admin-key.js";
import type { ConfigChanges } from "./config.js";
import { changeConfig } from "./config.js";
import type { DeletedDocument, DocumentName } from "./documents.js";
import { deleteDocument } from "./documents.js";
import { adminError } from "./error.js";
import type { GrantRequest, Permissions } from "./grants.js";
import { publicKeyHex } from "./keys.js";
import { addDevice, memberOf, revoke, settle } from "./members.js";
import type { StreamUsage } from "./operator.js";
import { deleteStream, readUsage } from "./operator.js";
import type { Owner } from "./owner.js";
import type { Member, Save, StateFile, StreamState } from "./state.js";
import type { BrokerState, Instruction } from "./types.js";

/** A user whom the application admits. */
export interface Admission extends Permissions {
  /** A stable id. It separates stored data in the browser, and `removeMember` takes it. */
  user: string;
  /** Whether the user gets the data keys from before the last rotation. Defaults to true. */
  history?: boolean;
}

/** Made by `createStream` or `openStream`. It holds no connection open. Every method throws `RemudaError`. */
export class StreamAdmin {
  readonly streamId: string;

  /** @internal */
  constructor(
    /** @internal */
    readonly owner: Owner,
    /** @internal */
    readonly state: StateFile,
    /** The chain's signing context. */
    readonly context: string,
  ) {
    this.streamId = owner.streamId;
  }

  /** The stream's configuration and status, and its provider. */
  read(options: Abortable = {}): Promise<BrokerState> {
    return abortable(options, () => this.owner.read());
  }

  /** Signs a grant, without regard to the member list. */
  issueGrant(request: GrantRequest & Abortable): Promise<Uint8Array> {
    return abortable(request, async () => {
      if ((await this.state.load()).migration) throw adminError("admin/migrating");
      return this.owner.grant((await this.read()).stream, request);
    });
  }

  /** The answer of an access endpoint. It adds a new user or device, and refuses a removed member. */
  access(request: Admission & GrantRequest & Abortable): Promise<AccessAnswer> {
    const { owner, context, streamId } = this;
    return this.#update(request, async (state, save) => {
      const count = state.members.length;
      const member = memberOf(state, request.user);
      if (member.isRemoved) throw adminError("admin/member-removed");
      if (state.migration) throw adminError("admin/migrating");
      const current = await settle(owner, state, save);
      const { stream } = current;
      const { holderKey, memberKey, user, history = true } = request;
      const answer: AccessAnswer = {
        version: 1,
        context,
        streamId,
        class: stream.deliveryClass,
        providerKey: stream.providerSigningKey,
        node: owner.chain.node,
        endpoint: owner.chain.plainEndpoint(current),
        grant: bytesToHex(await owner.grant(stream, request)),
        user,
      };
      const isNewDevice = memberKey && (await addDevice(owner, stream, member, publicKeyHex(memberKey, "memberKey")));
      if (isNewDevice || state.members.length > count) await save();
      if (!stream.encrypted) return answer;
      const dataKeys = await owner.dataKeys(stream, history ? 0n : stream.encryptionGeneration);
      return {
        ...answer,
        keyGrant: bytesToHex(await owner.keyGrant({ holderKey, user, verbs: ["REPLAY"] })),
        dataKeys: dataKeys.map(({ generation, key }) => ({ generation: String(generation), key: bytesToHex(key) })),
      };
    });
  }

  /** Every user who was ever admitted or removed. */
  members(options: Abortable = {}): Promise<Member[]> {
    return abortable(options, async () => (await this.state.load()).members);
  }

  /** Adds or readmits a user. With `memberKey`, that device receives the active data key on the key stream. */
  addMember({
    user,
    memberKey,
    ...options
  }: { user: string; memberKey?: string | Uint8Array } & Abortable): Promise<void> {
    return this.#update(options, async (state, save) => {
      const { stream } = await settle(this.owner, state, save);
      const member = memberOf(state, user);
      if (memberKey) await addDevice(this.owner, stream, member, publicKeyHex(memberKey, "memberKey"));
      member.isRemoved = false;
      await save();
    });
  }

  /**
   * Voids every grant and rotates the data key. The other members renew by themselves.
   * The removed user keeps what they have already received. If this throws, call it again.
   */
  removeMember(user: string, options: Abortable = {}): Promise<void> {
    return this.#update(options, async (state, save) => {
      if (!this.state.isDurable) throw invalid("state", "set, so that a removal outlasts this process", undefined);
      // A mistyped name must not look like a removal.
      if (!state.members.some((member) => member.user === user)) throw invalid("user", "one of `members()`", user);
      Object.assign(memberOf(state, user), { isRemoved: true, memberKeys: [] });
      await revoke(this.owner, state, save);
    });
  }

  /** Voids every grant and rotates the data key, for instance after a user's rights were reduced. */
  revokeGrants(options: Abortable = {}): Promise<void> {
    return this.#update(options, (state, save) => revoke(this.owner, state, save));
  }

  /**
   * Makes the stream name `keys.adminSeed` instead of an earlier seed, which voids every grant. Members renew by themselves.
   * Store the keys of `withNewAdminKey` and give them to every access endpoint first. If this throws, call it again.
   *
   * It first reads each document's snapshot, and publishes it again if only the outgoing key vouches for it. `now` skips that.
   */
  rotateAdminKey(options: { now?: boolean } & Abortable = {}): Promise<AdminKeyRotation> {
    return abortable(options, () => rotateAdminKey(this.owner, options));
  }

  /** Changes fields of the configuration. */
  async configure(changes: ConfigChanges, options: Abortable = {}): Promise<void> {
    const config = changeConfig((await this.read(options)).stream.config, changes);
    await this.submit(
      { type: "UpdateStream", streamId: this.streamId, config, bumpAuthorizationGeneration: false },
      options,
    );
  }

  /** Closes the stream for good. Nobody can read or append afterwards. */
  closeStream(options: Abortable = {}): Promise<void> {
    return this.submit({ type: "CloseStream", streamId: this.streamId }, options);
  }

  /** The bytes that the stream holds on Remuda's provider. It needs the operator token. */
  usage(options: Abortable = {}): Promise<StreamUsage> {
    return abortable(options, () => readUsage(this.owner));
  }

  /**
   * Stops an active, closed or quarantined stream, and deletes its files from Remuda's provider at once.
   * Its name cannot be used again. Backups, `state` and the copies of members remain. It needs the operator token.
   */
  deleteStream(options: Abortable = {}): Promise<void> {
    return abortable(options, () => deleteStream(this.owner));
  }

  /**
   * Closes a Yjs document for good, and deletes its snapshots and archived records from Remuda's provider.
   * Records within retention leave the disk by `goneAtMs`. `now` prunes the stream through them at once, so a subscriber
   * of another lane who is behind gets a gap. It needs the operator token.
   * Throws `admin/no-document`, and `admin/stream-closed`: a closed stream is deleted as a whole.
   */
  deleteDocument(document: DocumentName, options: { now?: boolean } & Abortable = {}): Promise<DeletedDocument> {
    return abortable(options, () => deleteDocument(this.owner, document, options));
  }

  /** Encodes any instruction and submits it as the owner. */
  submit(instruction: Instruction, options: Abortable = {}): Promise<void> {
    return abortable(options, () => this.owner.submit(instruction));
  }

  /** A client with memory storage, every verb and every data key. Close it when you are done. */
  connect(options: Abortable = {}): Promise<Remuda> {
    return abortable(options, async () => {
      const client = await this.owner.connect();
      if (options.signal?.aborted) await client.close();
      return client;
    });
  }

  #update<T>(options: Abortable, task: (state: StreamState, save: Save) => Promise<T>): Promise<T> {
    return abortable(options, () => this.state.update(task));
  }
}
