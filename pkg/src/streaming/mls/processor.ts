/** MLS as a topic processor. Each call maps one stored state to the next, which commits with the topic's position. */
import { Group, Installation } from "../../../generated/mls/remuda_mls.js";
import { welcomeEnvelope, welcomeMetadata } from "../../../generated/streaming/remuda_streaming.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Envelope, NewMessage, Outcome, Preparation, Prepared, TopicProcessor } from "../processor.js";
import type { Topic } from "../types.js";
import { mlsError } from "./errors.js";
import { type Keys, keyPackages } from "./keys.js";
import {
  consume,
  decode,
  encode,
  fromWasm,
  type Intent,
  type MessageHeader,
  type StoredMember,
  toMember,
} from "./records.js";
import type { MlsPolicy } from "./types.js";

/** The `number` of each rejection in `Topics.rejections`. */
const REASONS = { malformed: 1, epoch: 2, invalid: 3, policy: 4, anchor: 5 };
const ANCHOR_LABEL = "remuda join anchor";
const ANCHOR_BYTES = 8;

/** Kept with an attempt. The body is the plaintext of a message, or the welcome of a commit. */
interface Staged {
  type: Intent["type"];
  epoch: string;
}

type Change = Required<MessageHeader>;

export class MlsProcessor implements TopicProcessor {
  readonly #keys: Keys;
  readonly #policy: MlsPolicy;

  constructor(keys: Keys, policy: MlsPolicy) {
    this.#keys = keys;
    this.#policy = policy;
  }

  process(envelope: Envelope): Outcome {
    const { kind, payload, state, own } = envelope;
    if (!payload) return rejected("malformed");
    if (kind === "welcome") return this.#join(envelope, payload);
    if (!state) return { outcome: "blocked", on: "missing-state" };
    return consume(Group.load(state), (group) =>
      own ? this.#applyOwn(group, own, envelope.sequenceId) : this.#receive(group, payload),
    );
  }

  prepare({ group: topic, state, content }: Preparation): Prepared {
    if (!state) throw mlsError("processor/not-a-member", topic);
    const [intent, body] = decode<Intent>(content);
    return consume(Group.load(state), (group) => {
      const staged: Staged = { type: intent.type, epoch: String(group.epoch()) };
      if (intent.type === "message") {
        const data = group.encrypt(this.#keys.signer, body);
        return { data, state: group.save(), staged: encode(staged, body), shouldPush: true };
      }
      const { packages, keys } = this.plan(group, intent);
      return consume(group.commit(this.#keys.signer, packages, keys), ({ commit, welcome }) => ({
        data: commit,
        state: group.save(),
        staged: encode(staged, welcome),
      }));
    });
  }

  /** The part of a commit that is left to do, since a competing commit may have done the rest. Throws if the policy refuses it. */
  plan(group: Group, { add, remove }: Extract<Intent, { type: "commit" }>): { packages: Uint8Array; keys: Uint8Array } {
    const members = membersOf(group);
    const present = new Set(members.map(({ installation }) => installation));
    const missing = add.filter(({ member }) => !present.has(member.installation));
    const added = missing.map(({ member }) => member);
    const removed = members.filter(({ installation }) => remove.includes(installation));
    if (!this.#allows(group, { sender: this.#keys.member, added, removed })) {
      throw mlsError(
        "processor/not-allowed",
        [...added, ...removed].map(({ installation }) => installation).join(", "),
      );
    }
    return {
      packages: hexToBytes(missing.map(({ keyPackage }) => keyPackage).join("")),
      keys: hexToBytes(remove.join("")),
    };
  }

  #applyOwn(group: Group, own: Uint8Array, sequenceId: bigint): Outcome {
    const [{ type, epoch }, body] = decode<Staged>(own);
    // Another commit came first. Every member rejects this envelope, and the send is prepared again.
    if (BigInt(epoch) !== group.epoch()) return rejected("epoch");
    const sender = this.#keys.member;
    if (type === "message") return applied(group, [{ content: encode<MessageHeader>({ sender }, body) }]);
    const before = membersOf(group);
    group.mergeCommit();
    const change = compare(sender, before, membersOf(group));
    const metadata = joinMetadata(group, sequenceId);
    const followUp = change.added.map(({ installation }) => welcomeEnvelope(hexToBytes(installation), body, metadata));
    return { ...applied(group, transcript(change)), followUp };
  }

  #receive(group: Group, payload: Uint8Array): Outcome {
    const before = membersOf(group);
    return consume(group.receive(payload), ({ kind, sender: leaf, content, removed }): Outcome => {
      // A key package has expired by this clock. Others may have applied it, so a rejection could split the group.
      if (kind === "expired") return { outcome: "blocked", on: "unsupported" };
      if (!leaf) return rejected(kind as keyof typeof REASONS);
      const sender = fromWasm(leaf);
      if (kind === "application") return applied(group, [{ content: encode<MessageHeader>({ sender }, content) }]);
      const change = compare(sender, before, membersOf(group), removed.map(fromWasm));
      return this.#allows(group, change) ? applied(group, transcript(change)) : rejected("policy");
    });
  }

  #join({ envelope, state: packages }: Envelope, welcome: Uint8Array): Outcome {
    const metadata = welcomeMetadata(envelope);
    if (!metadata) return { outcome: "blocked", on: "unsupported" };
    for (const { secrets } of keyPackages(packages)) {
      const joined = Installation.join(hexToBytes(secrets), welcome);
      if (!joined) continue;
      return consume(joined, ({ state, sender }) =>
        consume(Group.load(state), (group) => this.#install(group, fromWasm(sender), metadata)),
      );
    }
    return rejected("invalid");
  }

  #install(group: Group, sender: StoredMember, metadata: Uint8Array): Outcome {
    if (![16, 32].includes(group.id().length)) return rejected("malformed");
    const anchor =
      metadata.length < ANCHOR_BYTES ? 0n : new DataView(metadata.buffer, metadata.byteOffset).getBigInt64(0);
    if (anchor <= 0n || bytesToHex(metadata) !== bytesToHex(joinMetadata(group, anchor))) return rejected("anchor");
    const change = { sender, added: [this.#keys.member], removed: [] };
    if (!membersOf(group).every((member) => isTrusted(this.#policy, member)) || !this.#allows(group, change))
      return rejected("policy");
    return {
      outcome: "joined",
      group: topicOf(group),
      anchor,
      epoch: group.epoch(),
      state: group.save(),
      messages: transcript(change),
    };
  }

  #allows(group: Group, { sender, added, removed }: Change): boolean {
    if (!added.every((member) => isTrusted(this.#policy, member))) return false;
    if (!this.#policy.checkChange || added.length + removed.length === 0) return true;
    const change = {
      group: topicOf(group),
      sender: toMember(sender),
      added: added.map(toMember),
      removed: removed.map(toMember),
    };
    return requireBoolean(this.#policy.checkChange(change), "checkChange");
  }
}

export function isTrusted(policy: MlsPolicy, member: StoredMember): boolean {
  return requireBoolean(policy.checkCredential(toMember(member)), "checkCredential");
}

/** A promise is truthy, so an async check would accept everyone. */
function requireBoolean(answer: unknown, name: string): boolean {
  if (typeof answer === "boolean") return answer;
  throw mlsError(
    "processor/not-allowed",
    `\`${name}\` returned ${answer}, but must return true or false synchronously`,
  );
}

export function membersOf(group: Group): StoredMember[] {
  return group.members().map(fromWasm);
}

function topicOf(group: Group): Topic {
  return `00${bytesToHex(group.id())}`;
}

/** A member who changes their credential counts as removed and added, so the new credential is checked. */
function compare(
  sender: StoredMember,
  before: StoredMember[],
  after: StoredMember[],
  removed: StoredMember[] = [],
): Change {
  const without = (members: StoredMember[], others: StoredMember[]): StoredMember[] => {
    const identities = new Map(others.map(({ installation, identity }) => [installation, identity]));
    return members.filter(({ installation, identity }) => identities.get(installation) !== identity);
  };
  return { sender, added: without(after, without(before, removed)), removed: without(before, without(after, removed)) };
}

export function transcript(change: Change): NewMessage[] {
  return change.added.length + change.removed.length > 0
    ? [{ kind: "membership-change", content: encode(change) }]
    : [];
}

/** The position of the adding commit, with a tag that only members of its epoch can compute. */
function joinMetadata(group: Group, sequenceId: bigint): Uint8Array {
  const anchor = new Uint8Array(ANCHOR_BYTES);
  new DataView(anchor.buffer).setBigInt64(0, sequenceId);
  return Uint8Array.of(...anchor, ...group.exportSecret(ANCHOR_LABEL, anchor));
}

function applied(group: Group, messages: NewMessage[]): Extract<Outcome, { outcome: "applied" }> {
  return { outcome: "applied", state: group.save(), epoch: group.epoch(), messages, removesUs: !group.isActive() };
}

function rejected(reason: keyof typeof REASONS): Outcome {
  return { outcome: "rejected", reason: REASONS[reason] };
}
