/** Running one task for many items. */
import { RemudaError } from "../../common/error.js";

/** Requests that wait for their answers in one client's session. */
export const SESSION_REQUESTS = 96;
/** HTTP requests with small answers that run at once. */
export const SMALL_REQUESTS = 32;
/** Entries of the state that are written at once. */
export const STATE_WRITES = 8;

/** One failing task does not hold up the others, unless the provider is down. Throws the first failure at the end. */
export async function each<T>(items: T[], parallel: number, task: (item: T) => Promise<unknown>): Promise<void> {
  const waiting = items.values();
  const failures: RemudaError[] = [];
  const work = async (): Promise<void> => {
    for (const item of waiting) {
      await task(item).catch((thrown: unknown) => failures.push(RemudaError.from(thrown)));
      if (failures.at(-1)?.code === "admin/unreachable") return;
    }
  };
  await Promise.all(Array.from({ length: parallel }, work));
  if (failures.length > 0) throw failures[0];
}

/** The results in the order of `items`. After a failure it starts no task, and throws once the running ones have ended. */
export async function mapParallel<T, R>(
  items: readonly T[],
  parallel: number,
  task: (item: T) => Promise<R>,
): Promise<R[]> {
  const waiting = items.entries();
  const results: R[] = [];
  const failures: unknown[] = [];
  const work = async (): Promise<void> => {
    for (const [index, item] of waiting) {
      if (failures.length > 0) return;
      try {
        results[index] = await task(item);
      } catch (thrown) {
        failures.push(thrown);
      }
    }
  };
  await Promise.all(Array.from({ length: parallel }, work));
  if (failures.length > 0) throw failures[0];
  return results;
}

export function chunks<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size));
}

/** `Map.groupBy`, which older runtimes lack. */
export function groupBy<T, Key>(items: readonly T[], keyOf: (item: T) => Key): Map<Key, T[]> {
  const groups = new Map<Key, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? [];
    group.push(item);
    groups.set(keyOf(item), group);
  }
  return groups;
}
