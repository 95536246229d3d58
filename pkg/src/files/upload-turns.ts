/**
 * Lets one tab at a time upload a queued file. A frozen tab never releases its lock, so the others ask whether it still runs.
 * A second upload of one file only wastes bytes.
 */
import type { Remuda } from "../cbqs/page/remuda.js";
import { lockName } from "../runtime/locks.js";
import type { QueueStore } from "./queue-store.js";

const MAX_UNANSWERED = 2;

interface Message {
  type: "question" | "answer";
  hash: string;
}

export class UploadTurns {
  readonly #running = new Set<string>();
  /** By hash: the questions since the last answer. */
  readonly #unanswered = new Map<string, number>();
  #post: ((message: Message) => void) | undefined;

  constructor(
    private readonly remuda: Remuda,
    private readonly store: QueueStore,
  ) {}

  /** Hears the other tabs until `signal` is aborted. */
  listen(signal: AbortSignal): void {
    const { store } = this.remuda.session;
    const tabs = store.channel(lockName("file-uploads", store.id));
    this.#post = (message) => {
      if (!signal.aborted) tabs?.postMessage(message);
    };
    tabs?.addEventListener("message", (event) => {
      const { type, hash } = (event as MessageEvent<Message>).data;
      if (type === "answer") this.#unanswered.delete(hash);
      else if (this.#running.has(hash)) this.#post?.({ type: "answer", hash });
    });
    signal.addEventListener("abort", () => tabs?.close());
  }

  /** Runs `upload`, unless another tab is at it. The caller tries again after a pause. */
  async take(hash: string, upload: () => Promise<void>): Promise<void> {
    let hasRun = false;
    const run = (): Promise<void> => {
      hasRun = true;
      this.#unanswered.delete(hash);
      this.#running.add(hash);
      return upload().finally(() => this.#running.delete(hash));
    };
    await this.store.locked(hash, { ifAvailable: true }, run);
    if (hasRun) return;
    const unanswered = this.#unanswered.get(hash) ?? 0;
    if (unanswered >= MAX_UNANSWERED) return run();
    this.#unanswered.set(hash, unanswered + 1);
    this.#post?.({ type: "question", hash });
  }
}
