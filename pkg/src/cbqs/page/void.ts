import type { OutboxEntry } from "../types.js";

/**
 * Decides about own appends that a fast stream acknowledged and lost (CIP-39 §12.1), given with their bytes. Those that it returns are sent
 * again, as the same bytes under the same `messageId`; the others are forgotten. What replaces them, as a diff against the durable state, is
 * appended before it returns; it is sent after that, so its `durable` is not to be waited for here.
 */
export type VoidHandler = (appends: readonly OutboxEntry[]) => readonly OutboxEntry[] | Promise<readonly OutboxEntry[]>;

/** What the client does with a decision; both are durable before anything follows in the lane. */
export interface VoidDecisions {
  resend(entry: bigint): Promise<unknown>;
  dismiss(entry: bigint): Promise<unknown>;
  failed(thrown: unknown): void;
}

/** Asks the application once for each void append, one question at a time. */
export class VoidAppends {
  readonly #decide: VoidHandler;
  readonly #decisions: VoidDecisions;
  readonly #asked = new Set<bigint>();
  #turn: Promise<void> = Promise.resolve();

  constructor(decide: VoidHandler, decisions: VoidDecisions) {
    this.#decide = decide;
    this.#decisions = decisions;
  }

  /** Takes every append that is void and not decided. */
  told(appends: readonly OutboxEntry[]): void {
    const news = appends.filter(({ entry }) => !this.#asked.has(entry));
    if (news.length === 0) return;
    for (const { entry } of news) this.#asked.add(entry);
    this.#turn = this.#turn.then(() => this.#ask(news));
  }

  async #ask(appends: readonly OutboxEntry[]): Promise<void> {
    try {
      const again = new Set((await this.#decide(appends)).map(({ entry }) => entry));
      for (const { entry } of appends) {
        // One that is sent again may become void again.
        this.#asked.delete(entry);
        await (again.has(entry) ? this.#decisions.resend(entry) : this.#decisions.dismiss(entry));
      }
    } catch (thrown) {
      // They stay in the outbox, and are asked about when it is told of them anew.
      for (const { entry } of appends) this.#asked.delete(entry);
      this.#decisions.failed(thrown);
    }
  }
}
