/**
 * Each edit of a title stores the whole result as the field `ID = CLIENT`, and deletes the results that it has seen.
 * Several of these proposals therefore remain only after concurrent edits.
 */
import { diffArrays } from "diff";
import type * as Y from "yjs";

export interface Proposal {
  /** The Yjs id of its field. */
  id: Y.ID;
  key: string;
  text: string;
}

/** A word or number, or any other character. */
const TOKEN = /[\p{L}\p{M}\p{N}]+(?:[.,:]\p{N}+)*|./gsu;
/** With more differences than this, two titles have nothing in common. */
const MAX_EDITS = 200;

export const isProposal = (key: string): boolean => key.split(" ")[1] === "=";

/** The first one wins a conflict. */
export function proposalsIn(fields: Y.Map<unknown>, titleId: string): Proposal[] {
  const keys = [...fields.keys()].filter((key) => key.startsWith(`${titleId} = `)).sort();
  const all = keys.map((key) => ({ id: (fields._map.get(key) as Y.Item).lastId, key, text: String(fields.get(key)) }));
  return [...all.filter(({ text }) => text), ...all.filter(({ text }) => !text)];
}

/** Whether the merged title has a word, or two neighbouring tokens, that no proposal has. */
export function isConflict(merged: string, proposals: Proposal[]): boolean {
  if (proposals.length < 2) return false;
  const tokens = merged.match(TOKEN) ?? [];
  const shared = proposals.map(({ text }) => sharedTokens(tokens, text));
  return tokens.some((_, at) => !shared.some((has) => has[at] && (at === 0 || has[at - 1])));
}

function sharedTokens(tokens: string[], text: string): boolean[] {
  const runs = diffArrays(tokens, text.match(TOKEN) ?? [], { maxEditLength: MAX_EDITS }) ?? [];
  return runs.flatMap(({ value, added, removed }) => (added ? [] : value.map(() => !removed)));
}
