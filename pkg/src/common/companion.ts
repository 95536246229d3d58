/** Each lane has a companion lane for the edits and reactions of its messages (`spec/CONVERSATIONS.md`). */

/** The end of a companion's id: "remuda/c". The rest is the start of its lane's id. */
const TAG = "72656d7564612f63";

/** Takes and returns an id. */
export function companionOf(lane: string): string {
  return lane.slice(0, -TAG.length) + TAG;
}

export function isCompanion(lane: string): boolean {
  return lane.endsWith(TAG);
}
