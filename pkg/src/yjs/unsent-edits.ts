/** The edits of a client's documents that are not durable, for its `UnsentWork`. */
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Backlog } from "../runtime/unsent-work.js";
import type { Document } from "./document.js";
import { isAttached, isOpened } from "./state.js";

const instances = new WeakMap<Remuda, UnsentEdits>();

export class UnsentEdits {
  /** Each open document, and whether it is to send its edits once it has loaded. */
  readonly #documents = new Map<Document, () => boolean>();
  /** By lane, the edits that closed documents have left in the store. The next connection sends them. */
  readonly #left = new Map<string, number>();

  static of(remuda: Remuda): UnsentEdits {
    return instances.get(remuda) ?? new UnsentEdits(remuda);
  }

  private constructor(private readonly remuda: Remuda) {
    instances.set(remuda, this);
    remuda.unsent.watch("edits", () => this.#backlog());
  }

  add(document: Document, willSend: () => boolean = () => true): void {
    if (this.#documents.has(document) || document.signal.aborted) return;
    this.#documents.set(document, willSend);
    document.signal.addEventListener("abort", () => {
      this.#documents.delete(document);
      const { link, pending } = document;
      if (link && pending > 0 && !this.#isOpen(link.lane)) this.#left.set(link.lane, pending);
    });
  }

  /** A document has taken over the stored edits of its lane. */
  loaded(lane: string): void {
    this.#left.delete(lane);
  }

  /** Another document of the lane has the same edits, and counts them. */
  #isOpen(lane: string): boolean {
    return [...this.#documents.keys()].some(({ link, pending }) => link?.lane === lane && pending > 0);
  }

  #backlog(): Backlog {
    const { ended, hasLostUser } = this.remuda;
    const backlog: Required<Backlog> = { count: 0, blocked: 0, progress: "", error: ended };
    if (hasLostUser) return backlog;
    for (const count of this.#left.values()) backlog.count += count;
    for (const [document, willSend] of this.#documents) {
      const { pending, state, link, replica, viewError } = document;
      if (pending === 0) continue;
      const error = state.failure ?? link?.sender.refusal ?? viewError;
      const isSending = isOpened(state) ? isAttached(state) : willSend();
      backlog.count += pending;
      if (error || !isSending) backlog.blocked += pending;
      backlog.error ??= error;
      backlog.progress += `${link?.sender.partsSent} ${state.kind === "catching-up" && replica.place};`;
    }
    return ended ? { ...backlog, blocked: backlog.count } : backlog;
  }
}
