/**
 * Finds the text that a merge has deleted, although no member chose to delete it.
 *
 * Yjs deletes an element with everything in it, also text that the deleting member had not received. That happens to a
 * deleted comment, and to a block that an earlier release converts, joins or moves. The deleting member records what it held.
 */

import { charsOf, quoted, type Range, recordTypist, runsIn, typistOf as typistOfPage } from "remuda/tiptap/internal";
import * as Y from "yjs";
import { layoutOf, pageOf } from "../layout.js";
import { isProposal } from "../title-proposals.js";

/** Each entry lists the content of deleted blocks, as triples of client, clock and length. */
const REMOVALS = "removals";
/** The fields in which the last writer wins. */
const FIELDS: Record<string, Displaced["kind"]> = { title: "title", text: "comment" };

/** Ranges in one text block of a page. The blocks are numbered in document order. */
export interface Spot {
  block: number;
  ranges: [from: number, to: number][];
}

export interface Displaced {
  /** The Yjs id of its start. Every device that notices the loss gives it the same key. */
  key: string;
  /** The member who typed it. */
  by: string;
  kind: "text" | "title" | "comment";
  text: string;
  /** Where the text was before the merge. */
  spots?: Spot[];
  /** Whether the page still stored the text, but hid it. */
  isStranded?: boolean;
}

type IdSet = ReturnType<typeof Y.createDeleteSet>;

const keyOf = ({ client, clock }: Y.ID): string => `${client}.${clock}`;
/** A typist is named by this many digits of their key. */
export const MEMBER_DIGITS = 12;

export const typistOf = (doc: Y.Doc, client: number): string | undefined => typistOfPage(pageOf(doc), client);
const parentOf = (item: Y.Item): Y.Item | null => (item.parent as Y.AbstractType<unknown>)._item;

function idSet(ranges: Range[]): IdSet {
  const set = Y.createDeleteSet();
  for (const [client, clock, len] of ranges)
    if (!set.clients.get(client)?.push({ clock, len })) set.clients.set(client, [{ clock, len }]);
  return Y.mergeDeleteSets([set]);
}

/** The content that members had before them when they deleted its block. */
function knowinglyRemoved(doc: Y.Doc): IdSet {
  const ranges = doc.getArray<Range[]>(REMOVALS).toArray().flat();
  return idSet(ranges.filter((range) => Array.isArray(range)));
}

/** Also valid after the transaction's observers, until Yjs collects garbage. */
function deletedItems({ doc, deleteSet }: Y.Transaction): Y.Item[] {
  const items: Y.Item[] = [];
  for (const [client, ranges] of deleteSet.clients) {
    const structs = doc.store.clients.get(client) ?? [];
    for (const { clock, len } of ranges) {
      for (let at = Y.findIndexSS(structs, clock); (structs[at]?.id.clock ?? Infinity) < clock + len; at++)
        if (structs[at] instanceof Y.Item) items.push(structs[at] as Y.Item);
    }
  }
  return items;
}

function childrenOf(type: { _start: Y.Item | null }): Y.Item[] {
  const items: Y.Item[] = [];
  for (let item = type._start; item; item = item.right) items.push(item);
  return items;
}

const typeOf = ({ content }: Y.Item): Y.AbstractType<unknown> | null =>
  content instanceof Y.ContentType ? content.type : null;

/** Records who has typed in a local transaction, and what the blocks that it deleted held. Call it in `afterTransaction`. */
export function recordEdit(transaction: Y.Transaction, member: string): void {
  const { doc, changed, origin } = transaction;
  const isField = (keys: Set<string | null>): boolean =>
    [...keys].some((key) => key !== null && (key in FIELDS || isProposal(key)));
  // The editor gives its transactions an origin.
  const isTyped = changed.size > 0 && (origin !== null || [...changed.values()].some(isField));
  if (isTyped) recordTypist(pageOf(doc), transaction, member);
  const held = deletedItems(transaction)
    .flatMap((item) => typeOf(item) ?? [])
    .flatMap((type) => [...childrenOf(type), ...type._map.values()])
    .filter(({ id }) => typistOf(doc, id.client))
    .map(({ id, length }): Range => [id.client, id.clock, length]);
  const merged = [...idSet(held).clients].flatMap(([client, all]) => all.map(({ clock, len }) => [client, clock, len]));
  if (merged.length > 0) doc.getArray(REMOVALS).push([merged]);
}

export interface Losses {
  /** The page before the merge, if some of its text was displaced. */
  before: Y.Doc | null;
  /** Titles and comments, each with the key of the map that held it. */
  fields: [owner: string | null, Displaced][];
}

/** What a merge has taken from `member`. Call it in `afterTransaction`. */
export function lossesIn(transaction: Y.Transaction, member: string): Losses {
  const { doc, beforeState } = transaction;
  const own = deletedItems(transaction).filter(
    ({ id }) => id.clock < (beforeState.get(id.client) ?? 0) && typistOf(doc, id.client) === member,
  );
  const orphans = own.filter((item) => parentOf(item)?.deleted);
  const known = orphans.length > 0 ? knowinglyRemoved(doc) : Y.createDeleteSet();
  const unseen = new Set(orphans.filter(({ lastId }) => !Y.isDeleted(known, lastId)));
  const fields = own.flatMap((item): Losses["fields"] => {
    const [kind, text] = [FIELDS[item.parentSub ?? ""], item.content.getContent().at(-1)];
    if (!kind || !text || typeof text !== "string" || !(item.parent instanceof Y.Map)) return [];
    // A value names the one that its author replaced.
    const isRival = item.right !== null && !Y.compareIDs(item.right.origin, item.lastId);
    const isLost = unseen.has(item) || (isRival && item.parent.get(item.parentSub ?? "") !== text);
    return isLost ? [[parentOf(item)?.parentSub ?? null, { key: keyOf(item.id), by: member, kind, text }]] : [];
  });
  const hasText = [...unseen].some(({ parentSub }) => parentSub === null);
  return { before: hasText ? documentBefore(transaction) : null, fields };
}

function documentBefore({ doc, beforeState, deleteSet }: Y.Transaction): Y.Doc {
  const earlier = [...doc.store.clients.values()]
    .flat()
    .filter(({ id, deleted }) => deleted && !Y.isDeleted(deleteSet, id))
    .map(({ id, length }): Range => [id.client, id.clock, length]);
  const { gc } = doc;
  // Yjs refuses snapshots of a document that collects garbage. This transaction's garbage is still there.
  doc.gc = false;
  try {
    return Y.createDocFromSnapshot(doc, Y.createSnapshot(idSet(earlier), beforeState));
  } finally {
    doc.gc = gc;
  }
}

/** Whether `doc` has deleted blocks that `saved` still has. */
export const hasUnsavedRemovals = (doc: Y.Doc, saved: Y.Doc): boolean =>
  doc.getArray(REMOVALS).length > saved.getArray(REMOVALS).length;

/** The text of `before` that is in a deleted block of `doc`, and that its deleter never saw. One entry for each member. */
export function displacedText(before: Y.Doc, doc: Y.Doc): Displaced[] {
  const known = knowinglyRemoved(doc);
  const isDeleted = (id: Y.ID): boolean =>
    id.clock < Y.getState(doc.store, id.client) && Y.getItem(doc.store, id).deleted;
  const found = new Map<string, Displaced & { spots: Spot[] }>();
  const add = (id: Y.ID, text: string, block: number, at: number): void => {
    const by = typistOf(doc, id.client);
    if (!by || Y.isDeleted(known, id)) return;
    const entry = found.get(by) ?? { key: keyOf(id), by, kind: "text", text: "", spots: [] };
    found.set(by, entry);
    const spot = entry.spots.at(-1);
    const range = spot?.block === block ? spot.ranges.at(-1) : undefined;
    if (range?.[1] === at) range[1]++;
    else if (range) spot?.ranges.push([at, at + 1]);
    else entry.spots.push({ block, ranges: [[at, at + 1]] });
    entry.text += (!spot || range?.[1] === at + 1 ? "" : range ? " … " : "\n") + text;
  };
  for (const [block, box] of layoutOf(before).textBlocks.entries()) {
    for (const [at, char] of charsOf(runsIn(box)).entries())
      if (isDeleted((parentOf(Y.getItem(before.store, char.id)) as Y.Item).id)) add(char.id, quoted(char), block, at);
  }
  return [...found.values()].filter(({ text }) => text.trim());
}
