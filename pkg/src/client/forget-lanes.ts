/** Deletes the documents, unsent appends and files that verified orders name. The worker erases stored records itself. */
import { unsentAppends } from "../access/held-appends.js";
import type { VerifiedOrder } from "../cbqs/erasure-types.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { Backoff } from "../common/backoff.js";
import { limited } from "../common/scheduling.js";
import { announceErased, documentsOf } from "../documents/erased.js";
import { droppedChangesError } from "../documents/error.js";
import { findRemains } from "../documents/forget.js";
import { forgetFiles } from "../files/forget.js";

/** An order often arrives twice at once, in its lane and in the list. Its losses are then reported once. */
const inTurn = limited(1);

/** For orders that have come in their lanes. A reader meets those again at each start. */
export async function takeOrders(remuda: Remuda, orders: VerifiedOrder[]): Promise<void> {
  const marked = new Set(await documentsOf(remuda).lanesWith("erased"));
  const news = orders.filter(({ lane, isWholeLane }) => !isWholeLane || !marked.has(lane));
  await forget(remuda, news);
}

/** It can be repeated after an interruption. Resolves to false if a document stays for its unsent edits. */
export async function forget(remuda: Remuda, orders: VerifiedOrder[]): Promise<boolean> {
  const { keepsUnsentEdits } = remuda.session;
  const ordered = new Set(orders.filter(({ isWholeLane }) => isWholeLane).map(({ lane }) => lane));
  const kept = keepsUnsentEdits && ordered.size > 0 ? await editedAmong(remuda, ordered) : new Set();
  const lanes = new Set([...ordered].filter((lane) => !kept.has(lane)));
  const hashes = new Set(orders.flatMap(({ files }) => files));
  if (lanes.size > 0) await inTurn(() => forgetDocuments(remuda, lanes));
  // After a restore, a cached file that the provider lacks may be the only copy. Moved files get orders of their own.
  const fileLanes = keepsUnsentEdits ? new Set<string>() : lanes;
  if (fileLanes.size + hashes.size > 0) await forgetFiles(remuda, hashes, fileLanes);
  if (lanes.size > 0) await dismissAll(remuda, lanes);
  return kept.size === 0;
}

async function editedAmong(remuda: Remuda, lanes: Set<string>): Promise<Set<string>> {
  return (await findRemains(documentsOf(remuda), lanes)).editedLanes;
}

async function forgetDocuments(remuda: Remuda, lanes: Set<string>): Promise<void> {
  const { editedLanes, remove } = await findRemains(documentsOf(remuda), lanes);
  for (const { lane } of await unsentIn(remuda, lanes)) editedLanes.add(lane);
  // Nobody listens to a client that has ended, and its user may be signed out.
  if (remuda.ended) throw remuda.ended;
  for (const lane of editedLanes) remuda.report(droppedChangesError(`in lane ${lane}`));
  await remove();
  announceErased(remuda, lanes);
}

/** An entry that is on its way can be dismissed only after the provider has refused it. */
async function dismissAll(remuda: Remuda, lanes: Set<string>): Promise<void> {
  const backoff = new Backoff({}, remuda);
  for (let left = await unsentIn(remuda, lanes); left.length > 0; left = await unsentIn(remuda, lanes)) {
    for (const { entry, state } of left) if (state === "queued" || state === "failed") await remuda.tryDismiss(entry);
    await backoff.wait();
  }
}

async function unsentIn(remuda: Remuda, lanes: Set<string>): Promise<OutboxEntry[]> {
  return (await unsentAppends(remuda)).filter(({ lane }) => lanes.has(lane));
}
