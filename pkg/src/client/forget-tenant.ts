/** Deletes what one user's device stores of a tenant that the owner has deleted. Other tenants stay. */
import { type AccessCache, oldestFirst } from "../access/cache.js";
import { refusedUser } from "../access/endpoint.js";
import type { Opener } from "../access/start/opener.js";
import type { AccessAnswer } from "../access/types.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { RemudaError } from "../common/error.js";
import { removeDocuments } from "../documents/forget.js";
import { RowStore } from "../documents/row-store.js";
import { forgetAllFiles } from "../files/forget.js";
import { countWork, discardWork, type ListedWork, listWork } from "../unsent/index.js";

/**
 * Unsent work outlasts the first `connect` that names it to its own user, so that this page can still export it.
 * The cached answer stays without its keys. An offline start then fails with the deletion, and a later one deletes what an open tab has stored since.
 */
export async function forgetTenant(
  opener: Opener,
  cache: AccessCache,
  error: RemudaError,
  halted?: Remuda,
): Promise<RemudaError> {
  const current = await cache.get("current");
  if (!current || halted?.hasLostUser) return error;
  const previous = oldestFirst(await cache.get("previous"));
  // The endpoint may have named an unrelated stream before this one.
  const isFormer = ({ streamId }: AccessAnswer): boolean =>
    current.redirection?.predecessors.some((it) => it.streamId === streamId) ?? false;
  const answers = [...previous.filter(isFormer), current];

  const unsent: ListedWork[][] = [];
  await withEach(opener, answers, async (remuda) => void unsent.push(await listWork(remuda)));
  const counts = Object.entries(countWork(unsent.flat())).filter(([, count]) => count > 0);
  const work = counts.map(([kind, count]) => `${count} ${count === 1 ? kind.slice(0, -1) : kind}`).join(", ");
  const explain = (fate: string): RemudaError =>
    RemudaError.client("client/stream-deleted", `unsent work (${work}) ${fate}`, error.cause);
  const isOwnStart = !halted && refusedUser(error) === current.user;
  if (work && !(isOwnStart && current.isLossReported)) {
    if (isOwnStart) await cache.put("current", { ...current, isLossReported: true });
    return explain("is still stored; `offline: true` opens it, and a later `connect` deletes it");
  }

  await withEach(opener, answers, removeAll);
  for (const { page, row } of await cache.pages.list())
    if (answers.some(({ streamId }) => streamId === row.streamId)) await cache.pages.delete(page);
  const unrelated = previous.filter((old) => !isFormer(old));
  for (const [index, old] of unrelated.entries()) old.before = unrelated[index - 1] ?? null;
  await (unrelated.length > 0 ? cache.put("previous", unrelated.at(-1) as AccessAnswer) : cache.delete("previous"));
  const { authors: _, isLossReported: __, ...rest } = current;
  await cache.put("current", { ...rest, ...(rest.dataKeys && { dataKeys: [] }), refusal: "client/stream-deleted" });
  return work ? explain("was deleted with it") : error;
}

async function withEach(opener: Opener, all: AccessAnswer[], task: (remuda: Remuda) => Promise<void>): Promise<void> {
  for (const answer of all) {
    const remuda = await opener.openOffline(answer);
    await task(remuda).finally(() => remuda.close());
  }
}

async function removeAll(remuda: Remuda): Promise<void> {
  const port: Port<"removeStream"> = remuda.port;
  // The outbox is deleted with its stream, because an entry that has been sent cannot be dismissed.
  await discardWork(
    remuda,
    (await listWork(remuda)).filter(({ kind }) => kind !== "append"),
  );
  await removeDocuments(RowStore.confirmed(remuda));
  await forgetAllFiles(remuda);
  await port.call("removeStream", []);
  await remuda.session.deleteTables();
}
