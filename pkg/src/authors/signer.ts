/** Signs a client's payloads, in the order of the calls. */
import type { Remuda } from "../cbqs/remuda.js";
import type { AppendRecord } from "../cbqs/types.js";
import { isName, toId } from "../common/arguments.js";
import { bytesToHex } from "../common/hex.js";
import { NO_MESSAGE_ID, RECORD, RELAYED, SNAPSHOT, signedPayload } from "./format.js";

export interface Identity {
  key: CryptoKey;
  /** Only the owner can sign for another user. A member relays such a record. */
  isOwner?: boolean;
  /** The id of the certificate to sign under. */
  certificateId(user?: string): Promise<string>;
}

export class Signer {
  readonly #lanes = new Map<string, string>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly remuda: Remuda,
    private readonly identity: Identity,
  ) {}

  /** Calls `send` with the signed record, after the `send` of every earlier call has started. */
  async record<T>({ signAs, ...record }: AppendRecord, send: (signed: AppendRecord) => Promise<T>): Promise<T> {
    const messageId = toId(record.messageId ?? bytesToHex(crypto.getRandomValues(new Uint8Array(32))), "messageId");
    // The caller may reuse its buffer as soon as this method returns.
    const content = new Uint8Array(record.payload);
    const isRelayed = signAs === null || (signAs !== undefined && !this.identity.isOwner);
    const signing = this.#sign(isRelayed ? RELAYED : RECORD, record.lane, messageId, content, signAs ?? undefined);
    const turn = Promise.all([signing, this.#turn]).then(([payload]) => ({
      answer: send({ ...record, messageId, payload }),
    }));
    this.#turn = Promise.allSettled([turn, this.#turn]).then(() => undefined);
    return (await turn).answer;
  }

  snapshot(lane: string, content: Uint8Array): Promise<Uint8Array> {
    return this.#sign(SNAPSHOT, lane, NO_MESSAGE_ID, content);
  }

  async #sign(kind: number, lane: string, messageId: string, content: Uint8Array, user?: string): Promise<Uint8Array> {
    const binding = { streamId: this.remuda.session.streamId, lane: await this.#laneId(lane), messageId };
    const unsigned = { kind, certificateId: await this.identity.certificateId(user), content };
    return signedPayload(this.identity.key, binding, unsigned);
  }

  async #laneId(lane: string): Promise<string> {
    if (!isName(lane)) return toId(lane, "lane", true);
    const id = this.#lanes.get(lane) ?? (await this.remuda.lane(lane));
    this.#lanes.set(lane, id);
    return id;
  }
}
