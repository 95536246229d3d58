/** A group member on ts-mls and Connect's client. It follows the wire rules in `spec/MLS.md`. */
import { expect } from "@playwright/test";
import * as mls from "ts-mls";
import { decodeKeyPackage, encodeKeyPackage } from "ts-mls/keyPackage.js";
import { decryptSenderData } from "ts-mls/privateMessage.js";
import { connectClient } from "./connect.js";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const wireTopic = (topic: string) => ({ topic: Buffer.from(topic, "hex") });
const encode = (message: object) => mls.encodeMlsMessage({ version: "mls10", ...message } as mls.MLSMessage);

export class ForeignMember {
  installation: string;
  state: mls.ClientState;
  readonly texts: string[] = [];
  /** The ciphertext seen under each epoch, sender, ratchet and generation. */
  readonly generations = new Map<string, string>();
  readonly #senderSecrets = new Map<bigint, Uint8Array>();
  readonly #own = new Map<string, () => void>();
  #client: ReturnType<typeof connectClient>;
  #suite: mls.CiphersuiteImpl;
  #keys: Awaited<ReturnType<typeof mls.generateKeyPackage>>;
  #cursor = 0n;

  static async start(url: string, name: string): Promise<ForeignMember> {
    const member = new ForeignMember();
    member.#client = connectClient(url);
    member.#suite = await mls.getCiphersuiteImpl(
      mls.getCiphersuiteFromName("MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519"),
    );
    const credential = { credentialType: "basic", identity: new TextEncoder().encode(name) } as const;
    member.#keys = await mls.generateKeyPackage(
      credential,
      mls.defaultCapabilities(),
      mls.defaultLifetime,
      [],
      member.#suite,
    );
    member.installation = hex(member.#keys.publicPackage.leafNode.signaturePublicKey);
    await member.publish("keyPackage", { keyPackageTlsSerialized: encodeKeyPackage(member.#keys.publicPackage) });
    return member;
  }

  async publish(kind: string, value: object): Promise<bigint> {
    const { envelopeMetas } = await this.#client.publish({ envelopes: [{ payload: { case: kind, value } }] });
    return envelopeMetas[0].cursor.sequenceId;
  }

  async newest(topic: string) {
    const { results } = await this.#client.queryNewest({ topics: [wireTopic(topic)], includeFullEnvelope: true });
    return results[0].envelope.payload.value;
  }

  async join(): Promise<void> {
    const { data, welcomeMetadata } = (await this.newest(`01${this.installation}`)).version.value;
    const { welcome } = mls.decodeMlsMessage(data, 0)[0] as mls.MlsWelcome;
    this.state = await mls.joinGroup(
      welcome,
      this.#keys.publicPackage,
      this.#keys.privatePackage,
      mls.emptyPskIndex,
      this.#suite,
    );
    this.#cursor = Buffer.from(welcomeMetadata).readBigUInt64BE();
    expect(hex(welcomeMetadata)).toBe(hex(await this.#metadata(this.state, this.#cursor)));
  }

  async sync(): Promise<void> {
    const topic = wireTopic(`00${hex(this.state.groupContext.groupId)}`);
    const page = await this.#client.query({ queries: [{ topic, cursor: { sequenceId: this.#cursor } }], limit: 1_000 });
    for (const { meta, envelope } of page.envelopes) {
      this.#cursor = meta.cursor.sequenceId;
      await this.#receive(envelope.payload.value.data);
    }
    if (page.continuation.hasMore) await this.sync();
  }

  /** Sends again until no commit comes first. */
  async send(text: string): Promise<void> {
    await this.sync();
    while (!this.texts.includes(text)) {
      const { newState, privateMessage } = await mls.createApplicationMessage(
        this.state,
        new TextEncoder().encode(text),
        this.#suite,
      );
      this.state = newState;
      await this.#post({ wireformat: "mls_private_message", privateMessage }, () => this.texts.push(text));
    }
  }

  async proposeRemoval(installation: string): Promise<void> {
    await this.sync();
    const node = this.state.ratchetTree.findIndex(
      (node) => node?.nodeType === "leaf" && hex(node.leaf.signaturePublicKey) === installation,
    );
    const { newState, message } = await mls.createProposal(
      this.state,
      false,
      { proposalType: "remove", remove: { removed: node / 2 } },
      this.#suite,
    );
    this.state = newState;
    await this.#post(message, () => undefined);
  }

  /** Commits the pending proposals, and adds `installation` if given. No other commit may compete. */
  async commit(installation?: string, wireAsPublicMessage = false): Promise<void> {
    await this.sync();
    const extraProposals: mls.Proposal[] = [];
    if (installation) {
      const [keyPackage] = decodeKeyPackage((await this.newest(`03${installation}`)).keyPackageTlsSerialized, 0);
      extraProposals.push({ proposalType: "add", add: { keyPackage } });
    }
    const { newState, commit, welcome } = await mls.createCommit(
      { state: this.state, cipherSuite: this.#suite },
      { extraProposals, ratchetTreeExtension: true, wireAsPublicMessage },
    );
    const anchor = await this.#post(commit, () => {
      this.state = newState;
    });
    if (!installation) return;
    const value = {
      installationKey: Buffer.from(installation, "hex"),
      data: encode({ wireformat: "mls_welcome", welcome }),
      welcomeMetadata: await this.#metadata(newState, anchor),
    };
    await this.publish("welcomeMessage", { version: { case: "v1", value } });
  }

  /** Fails if another ciphertext used the same generation. Returns whether this one is new. */
  async audit(data: Uint8Array): Promise<boolean> {
    const [message] = mls.decodeMlsMessage(data, 0);
    if (message.wireformat !== "mls_private_message") return true;
    const { epoch, contentType } = message.privateMessage;
    const secret = this.#senderSecrets.get(epoch);
    // It was encrypted before this member joined.
    if (!secret) return false;
    const { leafIndex, generation } = await decryptSenderData(message.privateMessage, secret, this.#suite);
    const key = [epoch, leafIndex, contentType === "application", generation].join();
    const known = this.generations.get(key);
    if (known && known !== hex(data)) throw new Error(`two messages use the generation ${key}`);
    this.generations.set(key, hex(data));
    return !known;
  }

  async #post(message: object, onApplied: () => void): Promise<bigint> {
    const data = encode(message);
    this.#own.set(hex(data), onApplied);
    const sequenceId = await this.publish("groupMessage", { data });
    await this.sync();
    return sequenceId;
  }

  async #receive(data: Uint8Array): Promise<void> {
    const { groupContext, keySchedule } = this.state;
    this.#senderSecrets.set(groupContext.epoch, keySchedule.senderDataSecret.slice());
    const message = mls.decodeMlsMessage(data, 0)[0] as mls.MlsPrivateMessage | mls.MlsPublicMessage;
    const { epoch } =
      message.wireformat === "mls_private_message" ? message.privateMessage : message.publicMessage.content;
    if (!(await this.audit(data)) || epoch !== groupContext.epoch) return;
    if (this.#own.has(hex(data))) return this.#own.get(hex(data))();
    const result = await mls.processMessage(message, this.state, mls.emptyPskIndex, mls.acceptAll, this.#suite);
    this.state = result.newState;
    if (result.kind === "applicationMessage") this.texts.push(new TextDecoder().decode(result.message));
  }

  async #metadata({ keySchedule }: mls.ClientState, sequenceId: bigint): Promise<Buffer> {
    const anchor = Buffer.alloc(8);
    anchor.writeBigUInt64BE(sequenceId);
    return Buffer.concat([
      anchor,
      await mls.mlsExporter(keySchedule.exporterSecret, "remuda join anchor", anchor, 32, this.#suite),
    ]);
  }
}
