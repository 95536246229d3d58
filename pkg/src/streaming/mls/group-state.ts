/** A group's stored state: our notes about it, then openmls's bytes. */
import { Group } from "../../../generated/mls/remuda_mls.js";
import type { Topic } from "../types.js";
import { consume, decode, encode, fromWasm, type StoredMember, toMember } from "./records.js";
import type { GroupInfo, GroupProblem } from "./types.js";

/** Release 0.2.0 stored only openmls's bytes, which start with this version. */
const BARE_STATE = 1;
/** Bounds the lists that would otherwise grow for ever. */
export const MAX_REMEMBERED = 1_000;

export interface Problem {
  cause: GroupProblem["cause"];
  sequenceId: string;
  /** The other members at that time who have not been readable since. */
  witnesses: string[];
  /** Whether none of them has been. Messages are held then. */
  isIsolated: boolean;
  /** Whether a commit of ours has asked them to answer. */
  hasProbed?: boolean;
  /** The numbers of our commits that were applied in isolation. */
  commits?: string[];
}

/** The numbers of the first and the last send. */
export type SendRange = [first: string, last: string];

/** Every u64 is a decimal string. */
export interface Notes {
  /** The secret that a signed group's id and signatures derive from, in hex. */
  root?: string | undefined;
  /** The last installed welcome. Its `id` is the tag of its anchor. */
  welcome?: { id: string; sender: StoredMember; epoch: string; anchor: string };
  /** The ids of every installed welcome. Installing one twice would reuse the keys of its first epoch. */
  used?: string[];
  /** Welcomes up to this epoch may have been installed, though `used` lacks them. Release 0.2.0 did not record them. */
  unlistedEpoch?: string | undefined;
  /** Rises with each welcome after the first. */
  joins?: number;
  /** The commit that began this epoch. A welcome gives only its position. */
  lastCommit?: { sequenceId: string; messageHash?: string };
  /** Whether that commit was ours, and no other member has been readable since. */
  isOwnEpoch?: boolean;
  /** The ids and numbers of our latest messages that had an id. Oldest first. */
  sent?: [id: string, number: string][];
  /** The messages of this epoch so far, by all members. */
  count?: number;
  /** The messages that others have counted, and that never arrived here. */
  missed?: number;
  /** Installations that others added or removed, with the resulting epoch. Oldest first. */
  changed?: [installation: string, epoch: string][];
  /** Invitees who have sent nothing readable. */
  invited?: string[];
  leaving?: string[];
  /** Those of `leaving` who asked after the last addition. Every member has seen their request, so a policy may depend on it. */
  witnessed?: string[];
  /** Whether a member needs a commit of ours: an answer to its probe, or a new sender ratchet. */
  owesCommit?: boolean;
  /** Whether a message of an earlier epoch is the last sign of life. Its sender may not know of this epoch. */
  hasLaggard?: boolean;
  /** Our messages since another member was last readable. */
  unanswered?: SendRange | undefined;
  /** Those that were unanswered when an isolated state was replaced. */
  unread?: SendRange | undefined;
  problem?: Problem | undefined;
  /** The numbers of our commits that were applied to a state that was later replaced. */
  lostCommits?: string[];
  /** Replaces openmls's bytes after this installation ended its membership. */
  ended?: { isForgotten: boolean; epoch: string; members: StoredMember[] };
}

export function readNotes(state: Uint8Array): [notes: Notes, mls: Uint8Array] {
  return state[0] === BARE_STATE ? [{}, state] : decode<Notes>(state);
}

/** Loads a group that has not ended, and frees it after `use`. */
export function withGroup<Result>(state: Uint8Array, use: (group: Group, notes: Notes) => Result): Result {
  const [notes, mls] = readNotes(state);
  return consume(Group.load(mls), (group) => use(group, notes));
}

export function saveState(group: Group, notes: Notes): Uint8Array {
  return encode(notes, group.save());
}

export function membersOf(group: Group): StoredMember[] {
  return group.members().map(fromWasm);
}

/** The latest messages that were applied here, and that the members may have been unable to read. */
export function unreadSends({ problem, unanswered, unread }: Notes): SendRange | undefined {
  return (problem?.isIsolated && unanswered) || unread;
}

/** The notes that outlive a membership. */
export function lastingNotes(notes: Notes, epoch: bigint | string): Notes {
  const { used, unlistedEpoch, joins = 0, lostCommits = [], missed = 0, sent = [], problem } = notes;
  return {
    used: used ?? [],
    unlistedEpoch: used ? unlistedEpoch : String(epoch),
    joins,
    missed,
    sent,
    unread: unreadSends(notes),
    lostCommits: [...lostCommits, ...(problem?.commits ?? [])].slice(-MAX_REMEMBERED),
  };
}

/** A state without keys. */
export function endedState(state: Uint8Array, isForgotten: boolean): Uint8Array {
  const [notes] = readNotes(state);
  const { epoch, members } =
    notes.ended ?? withGroup(state, (group) => ({ epoch: String(group.epoch()), members: membersOf(group) }));
  const ended = { isForgotten, epoch, members: isForgotten ? [] : members };
  return encode<Notes>({ ...lastingNotes(notes, epoch), ended });
}

export function describeGroup(topic: Topic, state: Uint8Array): GroupInfo {
  const [notes] = readNotes(state);
  const [{ ended }, range] = [notes, unreadSends(notes)];
  const unread = range ? { first: BigInt(range[0]), last: BigInt(range[1]) } : null;
  const quiet = {
    group: topic,
    isMember: false,
    problem: null,
    unread,
    missed: notes.missed ?? 0,
    unheard: [],
    leaving: [],
  };
  if (ended) return { ...quiet, state: "left", epoch: BigInt(ended.epoch), members: ended.members.map(toMember) };
  return withGroup(state, (group, { problem, invited = [], leaving = [] }): GroupInfo => {
    const common = { ...quiet, epoch: group.epoch(), members: membersOf(group).map(toMember) };
    if (!group.isActive()) return { ...common, state: "removed" };
    return {
      ...common,
      isMember: true,
      state: problem?.isIsolated ? "out-of-step" : "active",
      problem: problem ? { cause: problem.cause, sequenceId: BigInt(problem.sequenceId) } : null,
      unheard: [...new Set([...invited, ...(problem?.witnesses ?? [])])],
      leaving,
    };
  });
}
