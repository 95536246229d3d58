/** The sends of topics with memory storage. Closing would lose those that are not confirmed. */
import type { RemudaError } from "../common/error.js";
import { UnsentWork } from "../runtime/unsent-work.js";
import type { Topic, UnsentEntry } from "./types.js";

export class UnsentSends {
  /** By group, the numbers of the application's sends. MLS has sends of its own, which nobody waits for. */
  readonly #numbers = new Map<Topic, Set<bigint>>();

  get isEmpty(): boolean {
    return this.#numbers.size === 0;
  }

  add(group: Topic, number: bigint): void {
    this.#numbers.set(group, (this.#numbers.get(group) ?? new Set<bigint>()).add(number));
  }

  /** The application knows the outcome of this send. */
  forget(group: Topic, number: bigint): void {
    const numbers = this.#numbers.get(group);
    if (numbers?.delete(number) && numbers.size === 0) this.#numbers.delete(group);
  }

  /** Waits while the sends make progress. Resolves to the error for those that remain. */
  async drain(outbox: (group: Topic) => Promise<UnsentEntry[]>): Promise<RemudaError | null> {
    let entries: UnsentEntry[] = [];
    const read = async (): Promise<void> => {
      const own = [...this.#numbers].map(async ([group, numbers]) =>
        (await outbox(group)).filter(({ number }) => numbers.has(number)),
      );
      entries = (await Promise.all(own)).flat();
    };
    const work = new UnsentWork();
    work.watch("sends", () => {
      const refused = entries.filter(({ state }) => state === "refused");
      return { count: entries.length, blocked: refused.length, error: refused[0]?.failure };
    });
    await read();
    await work.drain((ms) => new Promise((resolve) => setTimeout(resolve, ms)).then(read));
    return work.loss;
  }
}
