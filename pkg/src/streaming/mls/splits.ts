/**
 * Evidence that members do or do not share our state.
 *
 * Anyone can forge an unreadable envelope, so one only raises a problem. A readable envelope of another member settles it for
 * that member. An isolated installation asks for one with a probe: a commit that every member who can read it answers.
 */

import type { Envelope } from "../processor.js";
import { lastingNotes, MAX_REMEMBERED, type Notes, type Problem, readNotes } from "./group-state.js";
import { encode } from "./records.js";

/** The authenticated data of a probe. */
export const PROBE = "remuda probe";

/** Records an envelope that could not be applied. `others` are the other members. */
export function suspect(notes: Notes, cause: Problem["cause"], sequenceId: bigint, others: string[]): Notes {
  if (others.length === 0 || notes.problem?.isIsolated) return notes;
  // Another member has used this epoch unless it is our own, so only that member's fork could be unreadable.
  const isIsolated = cause === "missed-commit" || (cause === "diverged" && notes.isOwnEpoch === true);
  return {
    ...notes,
    owesCommit: notes.owesCommit || cause === "missed-messages",
    problem: { cause, sequenceId: String(sequenceId), witnesses: others, isIsolated },
  };
}

/** Records a readable envelope of another member. */
export function hear(notes: Notes, sender: string): Notes {
  const { problem } = notes;
  const settled = problem?.witnesses.includes(sender) ? { ...problem, isIsolated: false, commits: [] } : problem;
  return without({ ...notes, isOwnEpoch: false, unanswered: undefined, problem: settled }, [sender]);
}

/** Records an own message. Earlier releases staged no `number`. */
export function speak(notes: Notes, number: string | undefined): Notes {
  return number ? { ...notes, unanswered: [notes.unanswered?.[0] ?? number, number] } : notes;
}

/** Records a message of an earlier epoch. Commits are left out, or the answers of several members would answer each other. */
export function noteLaggard(notes: Notes): Notes {
  return notes.hasLaggard ? notes : { ...notes, hasLaggard: true };
}

/** Records a commit. `added` and `removed` are installations. */
export function commit(
  notes: Notes,
  change: { epoch: bigint; added: string[]; removed: string[]; isOwn: boolean },
  { sequenceId, messageHash }: Pick<Envelope, "sequenceId" | "messageHash">,
): Notes {
  const { epoch, added, removed, isOwn } = change;
  const touched = new Set(isOwn ? [] : [...added, ...removed]);
  const earlier = (notes.changed ?? []).filter(([installation]) => !touched.has(installation));
  const latest = Array.from(touched, (installation): [string, string] => [installation, String(epoch)]);
  const rest = without(notes, removed);
  return {
    ...rest,
    lastCommit: { sequenceId: String(sequenceId), messageHash },
    isOwnEpoch: isOwn,
    owesCommit: false,
    count: 0,
    changed: [...earlier, ...latest].slice(-MAX_REMEMBERED),
    invited: [...(rest.invited ?? []), ...added],
    leaving: (notes.leaving ?? []).filter((installation) => !removed.includes(installation)),
    witnessed:
      added.length > 0 ? [] : (notes.witnessed ?? []).filter((installation) => !removed.includes(installation)),
  };
}

/** The state to install for a welcome, or null if that welcome may have been installed before. */
export function succeed(stored: Notes, storedEpoch: bigint | string, joined: Uint8Array): Uint8Array | null {
  const [notes, mls] = readNotes(joined);
  const lasting = lastingNotes(stored, storedEpoch);
  const [{ welcome }, { used = [], unlistedEpoch = -1, joins = 0 }] = [notes, lasting];
  if (!welcome || used.includes(welcome.id) || BigInt(welcome.epoch) <= BigInt(unlistedEpoch)) return null;
  return encode<Notes>({ ...notes, ...lasting, used: [...used, welcome.id], joins: joins + 1 }, mls);
}

function without(notes: Notes, installations: string[]): Notes {
  const stays = (installation: string): boolean => !installations.includes(installation);
  const witnesses = notes.problem?.witnesses.filter(stays) ?? [];
  const problem = notes.problem && witnesses.length > 0 ? { ...notes.problem, witnesses } : undefined;
  return { ...notes, problem, invited: (notes.invited ?? []).filter(stays) };
}
