/** Deletes the documents, unsent appends and files that verified orders name. The worker erases stored records itself. */
import type { VerifiedOrder } from "../cbqs/erasure-types.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { toHex } from "../common/arguments.js";
import { Backoff } from "../common/backoff.js";
import { limited } from "../common/scheduling.js";
import { announceErased } from "../documents/erased.js";
import { droppedChangesError } from "../documents/error.js";
import { removeDocuments } from "../documents/forget.js";
import { RowStore } from "../documents/row-store.js";
import { fileError } from "../files/error.js";
import { forgetFiles } from "../files/forget.js";
import { appends } from "../unsent/appends.js";
import { inCurrentLanes } from "../unsent/carry.js";
import { editedLanes } from "../unsent/edits.js";
import { discardWork, type ListedWork, listWork } from "../unsent/index.js";

const turns = new WeakMap<Remuda, ReturnType<typeof limited>>();

/** An order often arrives twice at once, in its lane and in the list. Its losses are then reported once. */
function inTurn<T>(remuda: Remuda, task: () => Promise<T>): Promise<T> {
  const turn = turns.get(remuda) ?? limited(1);
  turns.set(remuda, turn);
  return turn(task);
}

/** For orders that have come in their lanes. A reader meets those again at each start. */
export async function takeOrders(remuda: Remuda, orders: VerifiedOrder[]): Promise<void> {
  const marked = new Set(await RowStore.of(remuda).lanesWith("erased"));
  const news = orders.filter(({ lane, isWholeLane }) => !isWholeLane || !marked.has(lane));
  await forget(remuda, news);
}

/** It can be repeated after an interruption. Resolves to false if a document stays for its unsent edits. */
export async function forget(remuda: Remuda, orders: VerifiedOrder[]): Promise<boolean> {
  const ordered = new Set(orders.filter(({ isWholeLane }) => isWholeLane).map(({ lane }) => lane));
  const hashes = new Set(orders.flatMap(({ files }) => files));
  if (ordered.size + hashes.size === 0) return true;
  const lanes = await inTurn(remuda, () => withWork(remuda, (work) => forgetWork(remuda, work, ordered, hashes)));
  const fileLanes = fileLanesOf(remuda, lanes);
  if (fileLanes.size + hashes.size > 0) await forgetFiles(remuda, hashes, fileLanes);
  if (lanes.size > 0) await dismissAll(remuda, lanes);
  return lanes.size === ordered.size;
}

/** After a restore, a file that the provider lacks may be the only copy. Moved files get orders of their own. */
function fileLanesOf({ session }: Remuda, lanes: Set<string>): Set<string> {
  return session.keepsUnsentEdits ? new Set() : lanes;
}

/** By the client that has listed it. Held edits and files stay on an earlier stream until their verdict. */
type TenantWork = Map<Remuda, ListedWork[]>;

async function withWork<T>(remuda: Remuda, task: (work: TenantWork) => Promise<T>): Promise<T> {
  const formers: Remuda[] = [];
  try {
    for (const { isDrained, open } of remuda.session.formers ?? []) if (!isDrained) formers.push(await open());
    const tenant: TenantWork = new Map();
    for (const client of [...formers, remuda]) {
      const work = await listWork(client);
      for (const item of work) if (item.kind === "file") item.lane = toHex(await client.lane(item.lane));
      tenant.set(client, await inCurrentLanes(remuda, work));
    }
    return await task(tenant);
  } finally {
    await Promise.all(formers.map((client) => client.close()));
  }
}

/** Reports the work that the orders name, and deletes it with its documents. Returns the lanes that do not stay. */
async function forgetWork(
  remuda: Remuda,
  tenant: TenantWork,
  ordered: Set<string>,
  hashes: Set<string>,
): Promise<Set<string>> {
  const all = [...tenant.values()].flat();
  const kept = editedLanes(remuda.session.keepsUnsentEdits ? all : []);
  const lanes = new Set([...ordered].filter((lane) => !kept.has(lane)));
  const fileLanes = fileLanesOf(remuda, lanes);
  const isNamed = (item: ListedWork): boolean =>
    item.kind === "file" ? hashes.has(item.reference.hash) || fileLanes.has(item.lane) : lanes.has(item.lane);
  // Nobody listens to a client that has ended, and its user may be signed out.
  if (remuda.ended) throw remuda.ended;
  reportLoss(remuda, all.filter(isNamed));
  if (lanes.size > 0) {
    await removeDocuments(RowStore.of(remuda), lanes);
    announceErased(remuda, lanes);
  }
  // A dismissal waits for the leader, so it must not hold up the next order.
  for (const [client, work] of tenant)
    await discardWork(
      client,
      work.filter((item) => isNamed(item) && item.kind !== "append"),
    );
  return lanes;
}

function reportLoss(remuda: Remuda, work: ListedWork[]): void {
  const changes = work.filter(({ kind, isBase }) => kind !== "file" && !isBase);
  for (const lane of new Set(changes.map(({ lane }) => lane))) remuda.report(droppedChangesError(`in lane ${lane}`));
  for (const { reference } of work.filter((item) => item.kind === "file")) {
    const cause = `the owner has deleted the queued file ${reference.name ?? reference.hash}, or its document`;
    remuda.report(fileError("client/file-not-found", cause));
  }
}

/** An entry that is on its way can be dismissed only after the provider has refused it. */
async function dismissAll(remuda: Remuda, lanes: Set<string>): Promise<void> {
  for (const backoff = new Backoff({}, remuda); ; await backoff.wait()) {
    const left = (await inCurrentLanes(remuda, await appends.list(remuda))).filter(({ lane }) => lanes.has(lane));
    if (left.length === 0) return;
    await discardWork(remuda, left);
  }
}
