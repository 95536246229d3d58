/** Readers cannot apply an edit that arrives before the edits that it builds on. This finds those edits. */
import * as Y from "yjs";
import type { Edit } from "./edits.js";

/** For each Yjs id, the clock after the last one that must be present. */
type Needs = Map<number, number>;

/** `edits`, and each edit of another tab among `candidates` that they build on, directly or through others. */
export function withBases(edits: Edit[], candidates: Edit[]): Edit[] {
  const chosen = new Set(edits);
  const others = candidates.filter((edit) => edit.source === "tab" && !chosen.has(edit));
  if (edits.length === 0 || others.length === 0) return edits;
  const starts = others.map((edit) => ({ edit, clocks: [...Y.parseUpdateMeta(edit.row.bytes).from] }));
  const needs: Needs = new Map();
  // The loop also visits the edits that it adds.
  for (const { row } of chosen) {
    addNeeds(needs, row.bytes);
    for (const { edit, clocks } of starts)
      if (clocks.some(([client, clock]) => clock < (needs.get(client) ?? 0))) chosen.add(edit);
  }
  return [...chosen];
}

function addNeeds(needs: Needs, update: Uint8Array): void {
  const need = (client: number, end: number): unknown => needs.set(client, Math.max(end, needs.get(client) ?? 0));
  const { structs, ds } = Y.decodeUpdate(update);
  for (const struct of structs) {
    const { id, origin, rightOrigin, parent } = struct as Y.Item;
    need(id.client, id.clock);
    for (const other of [origin, rightOrigin, parent]) if (other instanceof Y.ID) need(other.client, other.clock + 1);
  }
  for (const [client, ranges] of ds.clients) for (const { clock, len } of ranges) need(client, clock + len);
}
