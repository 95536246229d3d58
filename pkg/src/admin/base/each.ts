/** Running one task for many tenants. */
import { RemudaError } from "../../common/error.js";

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
