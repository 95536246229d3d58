import type { Remuda } from "../cbqs/remuda.js";
import { type Abortable, abortable } from "../common/abort.js";
import { laneOfRescued, rescued } from "../documents/rescued-edits.js";
import type { RowStore } from "../documents/row-store.js";
import { isInBrowser } from "../documents/table.js";
import { Hub } from "./hub.js";
import { isAttached } from "./state.js";

/**
 * The lanes of the documents in which this user has edits that are stored on this device and not durable, from any tab.
 * It needs no network. A connected provider first takes the stored edits that it lacks, and then counts and sends them.
 * Edits that wait until the endpoint confirms their user are listed too, although other tabs cannot show them yet.
 * Throws `client/document-store`, or the signal's reason.
 */
export function unsentDocuments(remuda: Remuda, options: Abortable = {}): Promise<string[]> {
  return abortable(options, () => unsentLanes(remuda));
}

async function unsentLanes(remuda: Remuda): Promise<string[]> {
  const hub = Hub.of(remuda);
  await remuda.session.carryEdits?.();
  const [rows, unloaded] = await Promise.all([hub.store.unsentLanes(), rescuedLanes(hub.store)]);
  const stored = new Set([...rows.own, ...unloaded.own]);
  const readers = [...hub.attached].filter(({ lane }) => stored.has(lane));
  await Promise.all(readers.map(({ tabRows }) => tabRows.read()));
  // The rows of a durable edit are deleted a moment later, so a document that has read them knows better.
  for (const { lane, document } of readers) if (isAttached(document.state)) stored.delete(lane);
  const pending = [...hub.attached].filter(({ document }) => document.pending > 0).map(({ lane }) => lane);
  return [...new Set([...stored, ...pending, ...rows.held, ...unloaded.held])];
}

/** The lanes of the edits that unloading pages have left in localStorage. */
async function rescuedLanes({ table, owner }: RowStore): Promise<{ own: string[]; held: string[] }> {
  const lanes = { own: [] as string[], held: [] as string[] };
  for (const { name } of isInBrowser(table) ? await rescued(owner) : []) {
    const lane = laneOfRescued(name);
    // The name of a held edit starts with its page.
    lanes[name.startsWith(lane) ? "own" : "held"].push(lane);
  }
  return lanes;
}
