/**
 * Encrypted copies of a stream's deletions of documents, at Remuda's provider.
 * They tell a migration or recovery about a deletion that was made with another state.
 * A deletion is final, so an old copy is still true.
 */
import type { Owner } from "./owner.js";
import { SealedCopies } from "./sealed-copies.js";

export interface Deletion {
  lanes: string[];
  /** The document's name, unless it was deleted by its lane. */
  names: string[];
  /** The date of `eraseMoved`. No state gets such a deletion, so that an earlier backup keeps the original. */
  movedAtMs?: number;
}

const ID_DIGITS = 32;

const idOf = (lane: string): string => lane.slice(0, ID_DIGITS);

/** `lane` is the lane of the document's edits. */
export async function storeDeletion(owner: Owner, lane: string, deletion: Deletion): Promise<void> {
  await new SealedCopies<Deletion>(owner).store(idOf(lane), deletion);
}

/** The deletions whose lane of edits is among `lanes`. */
export async function findDeletions(owner: Owner, lanes: string[]): Promise<Deletion[]> {
  const copies = await new SealedCopies<Deletion>(owner).find(lanes.map(idOf));
  // The provider lists the lanes, and may choose the id of a certificate's copy.
  return copies.filter((copy, index): copy is Deletion => Boolean(copy?.lanes?.includes(lanes[index] as string)));
}
