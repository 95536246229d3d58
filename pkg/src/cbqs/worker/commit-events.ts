/** Joins the events of one commit. The engine has two for each batch, and a catch-up commits hundreds of batches at once. */
import type { CommittedEvent } from "../events.js";
import type { BatchEvent } from "../types.js";

export class CommitEvents {
  /** The latest of each subscription. */
  readonly #committed = new Map<string, CommittedEvent>();
  readonly #batches: BatchEvent[] = [];

  constructor(private readonly share: (committed: CommittedEvent[], batches: BatchEvent[]) => void) {}

  /** The event waits until the next `flush`, and at most until the end of this turn. */
  add(event: CommittedEvent | BatchEvent): void {
    if (this.#isEmpty) void Promise.resolve().then(() => this.flush());
    if (event.type === "batch") this.#batches.push(event);
    else this.#committed.set(event.key, event);
  }

  flush(): void {
    if (this.#isEmpty) return;
    const committed = [...this.#committed.values()];
    this.#committed.clear();
    this.share(committed, this.#batches.splice(0));
  }

  get #isEmpty(): boolean {
    return this.#committed.size === 0 && this.#batches.length === 0;
  }
}
