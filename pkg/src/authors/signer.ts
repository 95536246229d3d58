/** Signs a client's payloads, in the order of the calls. */
import type { Remuda } from "../cbqs/page/remuda.js";
import type { AppendRecord } from "../cbqs/types.js";
import { isName, toId } from "../common/arguments.js";
import { concatenate } from "../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { authorTimeMs, datedId, isDatedId } from "../common/message-id.js";
import { pack } from "../documents/content.js";
import {
  endsWithDate,
  NO_MESSAGE_ID,
  RECORD,
  RELAYED,
  SNAPSHOT,
  STAMP,
  sha256,
  signedPayload,
  UNKNOWN_ID,
  type Unsigned,
  withDate,
} from "./format.js";

export interface Identity {
  key: CryptoKey;
  /** A member's own name. */
  user?: string;
  /** Only the owner can sign for another user. A member relays such a record. */
  isOwner?: boolean;
  /** The id of the certificate to sign under. */
  certificateId(user?: string): Promise<string>;
  /** The authority's signature for a snapshot with this digest. Null if the stream's format has no stamps. */
  stamp(lane: string, digest: string): Promise<string | null>;
}

export class Signer {
  readonly #lanes = new Map<string, string>();
  /** Resolves once the latest burst and all earlier ones are signed. */
  #turn: Promise<void> | undefined;
  /** The signatures of the next burst. */
  readonly #burst: Promise<Uint8Array>[] = [];

  constructor(
    private readonly remuda: Remuda,
    private readonly identity: Identity,
  ) {}

  /** Calls `send` with the signed record, after the `send` of every earlier call has started. A held record gets a blank signature. */
  async record<T>(given: AppendRecord, send: (signed: AppendRecord) => Promise<T>): Promise<T> {
    const isHeld = Boolean(given.heldBy);
    const nowMs = authorTimeMs(this.remuda) - (given.ageMs ?? 0);
    const { signAs, signedAtMs = nowMs, unverified, ...record } = given;
    const messageId = toId(record.messageId ?? datedId(nowMs), "messageId");
    // The caller may reuse its buffer as soon as this method returns.
    const content = new Uint8Array(record.payload);
    const isRelayed = signAs === null || (signAs !== undefined && !this.identity.isOwner);
    const sign = async (): Promise<Uint8Array> => {
      if (unverified === "unsigned") return content;
      if (unverified) return this.#sign(record.lane, messageId, { kind: RELAYED, certificateId: UNKNOWN_ID, content });
      if (isRelayed) return this.#sign(record.lane, messageId, { kind: RELAYED, content }, signAs ?? undefined);
      const lacksDate = signedAtMs !== null && !isDatedId(messageId);
      // Readers would cut off an end that looks like a date.
      const addsDate = endsWithDate(content) || lacksDate;
      const unsigned = { kind: RECORD, content: addsDate ? withDate(content, signedAtMs ?? nowMs) : content };
      return this.#sign(record.lane, messageId, { ...unsigned, isHeld }, signAs ?? undefined);
    };
    const signing = sign();
    if (this.#burst.push(signing) === 1) this.#turn = this.#endBurst();
    const [payload] = await Promise.all([signing, this.#turn]);
    return send({ ...record, messageId, payload });
  }

  /** Each signature arrives in a task of its own. A burst waits for its last one, so that it reaches the worker together. */
  async #endBurst(): Promise<void> {
    await this.#turn;
    await Promise.allSettled(this.#burst.splice(0));
  }

  /** `receipt` is the checkpoint that the snapshot is for. */
  async snapshot(lane: string, receipt: Uint8Array, entries: Uint8Array): Promise<Uint8Array> {
    const digest = bytesToHex(await sha256(concatenate([await sha256(entries), receipt])));
    const stamp = await this.identity.stamp(lane, digest);
    const content = stamp ? concatenate([entries, pack([[Uint8Array.of(STAMP, ...hexToBytes(stamp)), 0]])]) : entries;
    return this.#sign(lane, NO_MESSAGE_ID, { kind: SNAPSHOT, content });
  }

  async #sign(
    lane: string,
    messageId: string,
    unsigned: Omit<Unsigned, "certificateId"> & Partial<Unsigned> & { isHeld?: boolean },
    user?: string,
  ): Promise<Uint8Array> {
    const binding = { streamId: this.remuda.session.streamId, lane: await this.#laneId(lane), messageId };
    const certificateId = await this.identity.certificateId(user);
    return signedPayload(unsigned.isHeld ? null : this.identity.key, binding, { certificateId, ...unsigned });
  }

  async #laneId(lane: string): Promise<string> {
    if (!isName(lane)) return toId(lane, "lane", true);
    const id = this.#lanes.get(lane) ?? (await this.remuda.lane(lane));
    this.#lanes.set(lane, id);
    return id;
  }
}
