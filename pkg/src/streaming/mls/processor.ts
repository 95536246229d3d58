/** MLS as a topic processor. Each call maps one stored state to the next, which commits with the topic's position. */
import { type Group, Installation, welcomeFor } from "../../../generated/mls/remuda_mls.js";
import { serverNs, welcomeEnvelope, welcomeMetadata } from "../../../generated/streaming/remuda_streaming.js";
import { hexToBytes } from "../../common/hex.js";
import type { Envelope, NewMessage } from "../processor.js";
import type { StrictOutcome, StrictProcessor } from "../strict.js";
import type { Topic } from "../types.js";
import { mlsError } from "./errors.js";
import { endedState, membersOf, type Notes, readNotes, saveState, withGroup } from "./group-state.js";
import { readJoinMetadata, writeJoinMetadata } from "./join-metadata.js";
import { type Keys, keyPackages } from "./keys.js";
import { compareCount, countMessage } from "./message-count.js";
import { allows, type Change, isTrusted, topicOf } from "./policy.js";
import { consume, decode, encode, fromWasm, idsOf, type MessageHeader, type StoredMember } from "./records.js";
import type { Staged } from "./sender.js";
import { noteSent } from "./sent-ids.js";
import { commit, hear, noteLaggard, PROBE, speak, succeed, suspect } from "./splits.js";
import type { GroupProblem, MlsPolicy } from "./types.js";

/** The `number` of each rejection in `Topics.rejections`. */
const REASONS = { malformed: 1, epoch: 2, invalid: 3, policy: 4, anchor: 5, unsupported: 6 };
type Reason = keyof typeof REASONS;
/** The refusals of `Group.receive` that are signs of a split. */
const SIGNS: Record<string, [Reason, GroupProblem["cause"]]> = {
  "later-epoch": ["epoch", "missed-commit"],
  undecryptable: ["invalid", "diverged"],
  "too-far-ahead": ["invalid", "missed-messages"],
  "invalid-commit": ["invalid", "refused-commit"],
  policy: ["policy", "refused-commit"],
};

/** Learns of changes before they commit. The commit may still fail. */
export interface Observer {
  /** `welcome` is the id of a welcome that may be installed, or null if it will not be. */
  changing(group: Topic, welcome?: string | null): void;
  report(error: Error): void;
}

export class MlsProcessor implements Pick<StrictProcessor, "rejoin"> {
  readonly #keys: Keys;
  readonly #policy: MlsPolicy;
  readonly #observer: Observer;

  constructor(keys: Keys, policy: MlsPolicy, observer: Observer) {
    this.#keys = keys;
    this.#policy = policy;
    this.#observer = observer;
  }

  process(envelope: Envelope): StrictOutcome {
    const { kind, payload, state, own } = envelope;
    if (!payload) return rejected("malformed");
    if (kind === "welcome") return this.#join(envelope, payload);
    if (!state) return { outcome: "blocked", on: "missing-state" };
    const row = { ...envelope, payload, state };
    return withGroup(state, (group, notes) =>
      own ? this.#applyOwn(group, notes, row, own) : this.#receive(group, notes, row),
    );
  }

  rejoin(joined: Uint8Array, stored: Uint8Array): ReturnType<StrictProcessor["rejoin"]> {
    const [notes] = readNotes(stored);
    const judge = (): ReturnType<StrictProcessor["rejoin"]> => {
      if (notes.ended) return succeed(notes, notes.ended.epoch, joined) ?? "stale";
      return withGroup(stored, (group) => {
        // Release 0.2.0 listed no welcomes. The commit that removed this installation may have added it again in the same epoch.
        const epoch = group.epoch() - (group.isActive() ? 0n : 1n);
        const state = succeed(notes, epoch, joined);
        if (!state || !group.isActive()) return state ?? "stale";
        const [old, next] = [notes.welcome, readNotes(joined)[0].welcome];
        // Welcomes may be published out of order. After a restore, a later one may have a lower epoch or a lower anchor.
        if (old && next && BigInt(next.epoch) <= BigInt(old.epoch) && BigInt(next.anchor) <= BigInt(old.anchor))
          return "stale";
        // Anyone can create a group with this id. Only a member may replace our state.
        const sender = next?.sender.installation;
        return membersOf(group).some(({ installation }) => installation === sender) ? state : "conflicting";
      });
    };
    const verdict = judge();
    if (typeof verdict === "string") this.#observer.changing(withGroup(joined, topicOf), null);
    return verdict;
  }

  #applyOwn(group: Group, before: Notes, row: GroupRow, own: Uint8Array): StrictOutcome {
    const [staged, body] = decode<Staged>(own);
    // Another commit came first. Every member rejects this envelope, and the send is prepared again.
    if (BigInt(staged.epoch) !== group.epoch()) return rejected("epoch");
    const [sender, sentAtMs, { sequenceId }] = [this.#keys.member, timeOf(row), row];
    if (staged.type === "message")
      return applied(group, countMessage(speak(noteSent(before, staged), staged.number)), [
        { content: encode<MessageHeader>({ sender, sentAtMs }, body) },
      ]);
    this.#observer.changing(row.topic);
    if (staged.type === "leave") {
      const messages = staged.isDeclining ? [] : transcript({ sender, added: [], removed: [sender] }, sentAtMs);
      const state = endedState(row.state, staged.isDeclining === true);
      return { outcome: "applied", state, epoch: group.epoch(), messages, removesUs: true };
    }
    const members = membersOf(group);
    group.mergeCommit();
    const change = compare(sender, members, membersOf(group), staged.removed);
    let notes = commit(before, { ...idsIn(change), epoch: group.epoch(), isOwn: true }, row);
    if (staged.isCommitLost) notes = suspect(notes, "lost-commit", sequenceId, this.#others(membersOf(group)));
    if (notes.problem?.isIsolated) {
      const commits = [...(notes.problem.commits ?? []), ...(staged.number ? [staged.number] : [])];
      notes.problem = { ...notes.problem, hasProbed: staged.isProbe === true, commits };
    }
    const metadata = writeJoinMetadata(group, sequenceId, notes.root);
    const followUp = change.added.map(({ installation }) => {
      const reference = staged.references?.[installation];
      const welcome = reference ? welcomeFor(body, hexToBytes(reference)) : body;
      return welcomeEnvelope(hexToBytes(installation), welcome, metadata);
    });
    return { ...applied(group, notes, transcript(change, sentAtMs)), followUp, isInterim: staged.isInterim === true };
  }

  #receive(group: Group, before: Notes, row: GroupRow): StrictOutcome {
    const members = membersOf(group);
    const refuse = (kind: string): StrictOutcome => {
      const isLagging = kind === "earlier-message";
      const [reason, cause] = SIGNS[kind] ?? [isLagging ? "epoch" : (kind as Reason)];
      const suspected = cause ? suspect(before, cause, row.sequenceId, this.#others(members)) : before;
      const notes = isLagging ? noteLaggard(suspected) : suspected;
      if (notes === before) return rejected(reason);
      this.#observer.changing(row.topic);
      // `group` may have applied the refused commit.
      return { ...rejected(reason), recordedState: encode(notes, readNotes(row.state)[1]) };
    };
    return consume(group.receive(row.payload), ({ kind, sender: leaf, content, removed, aad, isLeaving }) => {
      // A key package has expired by this clock. Others may have applied it, so a rejection could split the group.
      if (kind === "expired") return { outcome: "blocked", on: "unsupported" };
      if (!leaf) return refuse(kind);
      const [sender, sentAtMs] = [fromWasm(leaf), timeOf(row)];
      let notes = compareCount(hear(before, sender.installation), aad);
      const isNews = before.problem || notes.missed !== before.missed;
      if (kind !== "application" || isNews || before.invited?.includes(sender.installation))
        this.#observer.changing(row.topic);
      if (kind === "application")
        return applied(group, countMessage(notes), [{ content: encode<MessageHeader>({ sender, sentAtMs }, content) }]);
      if (kind === "proposal") {
        if (isLeaving) {
          notes.leaving = [...new Set(notes.leaving).add(sender.installation)];
          notes.witnessed = [...new Set(notes.witnessed).add(sender.installation)];
        }
        return applied(group, notes, []);
      }
      const change = compare(sender, members, membersOf(group), removed.map(fromWasm));
      if (!allows(this.#policy, group, change, before.witnessed)) return refuse("policy");
      notes = commit(notes, { ...idsIn(change), epoch: group.epoch(), isOwn: false }, row);
      notes.owesCommit = new TextDecoder().decode(aad) === PROBE;
      return applied(group, notes, transcript(change, sentAtMs));
    });
  }

  #join(row: Envelope, welcome: Uint8Array): StrictOutcome {
    const metadata = welcomeMetadata(row.envelope);
    // Anyone can publish a welcome pointer. One that waited would hold up `sync` and fill the budget of welcomes.
    if (!metadata) return rejected("unsupported");
    for (const { secrets } of keyPackages(row.state)) {
      const joined = Installation.join(hexToBytes(secrets), welcome);
      if (!joined) continue;
      return consume(joined, ({ state, sender }) =>
        withGroup(state, (group) => this.#install(group, fromWasm(sender), metadata, timeOf(row))),
      );
    }
    return rejected("invalid");
  }

  #install(group: Group, sender: StoredMember, metadata: Uint8Array, sentAtMs: number): StrictOutcome {
    if (![16, 32].includes(group.id().length)) return rejected("malformed");
    const authentic = readJoinMetadata(group, metadata);
    if (!authentic) return rejected("anchor");
    const { anchor, tag: id, root } = authentic;
    const [topic, epoch, change] = [topicOf(group), group.epoch(), { sender, added: [this.#keys.member], removed: [] }];
    if (!membersOf(group).every((member) => isTrusted(this.#policy, member)) || !allows(this.#policy, group, change)) {
      this.#observer.report(mlsError("processor/welcome-refused", `group ${topic}`));
      return rejected("policy");
    }
    const welcome = { id, sender, epoch: String(epoch), anchor: String(anchor) };
    const notes: Notes = { root, welcome, used: [id], count: 0, lastCommit: { sequenceId: welcome.anchor } };
    this.#observer.changing(topic, welcome.id);
    const messages = transcript(change, sentAtMs);
    return { outcome: "joined", group: topic, anchor, epoch, state: saveState(group, notes), messages };
  }

  #others(members: StoredMember[]): string[] {
    return idsOf(members).filter((installation) => installation !== this.#keys.member.installation);
  }
}

type GroupRow = Envelope & { payload: Uint8Array; state: Uint8Array };

function timeOf({ envelope }: Envelope): number {
  const ns = serverNs(envelope);
  return ns === undefined ? Date.now() : Number(ns / 1_000_000n);
}

function idsIn({ added, removed }: Change): { added: string[]; removed: string[] } {
  return { added: idsOf(added), removed: idsOf(removed) };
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

export function transcript(change: Change, sentAtMs: number): NewMessage[] {
  return change.added.length + change.removed.length > 0
    ? [{ kind: "membership-change", content: encode<MessageHeader>({ ...change, sentAtMs }) }]
    : [];
}

function applied(group: Group, notes: Notes, messages: NewMessage[]): Extract<StrictOutcome, { outcome: "applied" }> {
  // A member in an earlier epoch notices this envelope.
  const state = saveState(group, { ...notes, hasLaggard: false });
  return { outcome: "applied", state, epoch: group.epoch(), messages, removesUs: !group.isActive() };
}

function rejected(reason: Reason): StrictOutcome {
  return { outcome: "rejected", reason: REASONS[reason] };
}
