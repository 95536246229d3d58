/**
 * Finds messages that expired unread. Each message and commit says, in its authenticated data, how many messages its
 * sender has applied in this epoch. A reader who has applied fewer has missed the difference. The backend has no say.
 */
import type { Group } from "../../../generated/mls/remuda_mls.js";
import type { Notes } from "./group-state.js";

const STATED = /^remuda count (\d{1,9})$/;

/** The count is unknown in a state of an earlier release, until the next commit. */
export function stateCount(group: Group, { count }: Notes): void {
  if (count !== undefined) group.setAad(new TextEncoder().encode(`remuda count ${count}`));
}

/** Compares the count of another member with ours. */
export function compareCount(notes: Notes, aad: Uint8Array): Notes {
  const stated = Number(STATED.exec(new TextDecoder().decode(aad))?.[1] ?? 0);
  const { count = stated, missed = 0 } = notes;
  return stated > count ? { ...notes, count: stated, missed: missed + stated - count } : notes;
}

export function countMessage(notes: Notes): Notes {
  return notes.count === undefined ? notes : { ...notes, count: notes.count + 1 };
}
