import type { Remuda } from "../cbqs/page/remuda.js";
import { type Abortable, abortable } from "../common/abort.js";
import { editedLanes, edits } from "../unsent/edits.js";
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
  const work = await edits.list(remuda, true);
  const stored = editedLanes(work.filter(({ page }) => !page));
  const held = editedLanes(work.filter(({ page }) => page));
  const readers = [...hub.attached].filter(({ lane }) => stored.has(lane));
  await Promise.all(readers.map(({ tabRows }) => tabRows.read()));
  // The rows of a durable edit are deleted a moment later, so a document that has read them knows better.
  for (const { lane, document } of readers) if (isAttached(document.state)) stored.delete(lane);
  const pending = [...hub.attached].filter(({ document }) => document.pending > 0).map(({ lane }) => lane);
  return [...new Set([...stored, ...pending, ...held])];
}
