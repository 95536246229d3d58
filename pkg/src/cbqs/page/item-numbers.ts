/**
 * A new worker may open a new database, whose items have other numbers. An iterator that went on by number would skip records.
 * After each restart, the iterator's latest record must therefore still have its number.
 */
import { RemudaError } from "../../common/error.js";
import type { ItemSource } from "../../runtime/items.js";
import type { Supervisor } from "../../runtime/supervisor.js";
import { unpack } from "../item-page.js";
import { isPlaced, type PlacedItem } from "../messages/placed.js";
import type { Item } from "../types.js";
import type { StreamMethods } from "../worker/methods.js";

type Worker = Supervisor<StreamMethods>;

/** Wraps the source of one iterator. Its reads throw `client/items-gone` once the numbers have changed. */
export function guardNumbers(source: ItemSource, worker: Worker): ItemSource {
  let latest: PlacedItem | undefined;
  let checkedGeneration = worker.generation;

  async function read(key: string, after: bigint, maxBytes: number): Promise<Item[]> {
    const page = await source.read(key, after, maxBytes);
    const { generation } = worker;
    if (latest && generation !== checkedGeneration && (await isRenumbered(worker, key, latest)))
      throw RemudaError.client("client/items-gone", `item ${latest.item} is no longer the same`);
    checkedGeneration = generation;
    latest = page.filter(isPlaced).at(-1) ?? latest;
    return page;
  }

  return {
    read,
    isPruned: async (key, after) => (await source.isPruned?.(key, after)) !== false,
    acquire: () => source.acquire(),
    release: (key) => source.release(key),
    watch: (key, changed) => source.watch(key, changed),
    failure: (key) => source.failure(key),
    isClosed: () => source.isClosed(),
  };
}

/** False for a pruned record, because pruning changes no number. */
async function isRenumbered(worker: Worker, key: string, record: PlacedItem): Promise<boolean> {
  const boundary = await worker.call("boundary", [key]);
  if (!boundary || boundary.lastItem < record.item) return true;
  const [stored] = unpack(await worker.call("read", [key, record.item - 1n, 1, 1]));
  if (stored?.item !== record.item) return false;
  return !isPlaced(stored) || stored.messageId !== record.messageId;
}
