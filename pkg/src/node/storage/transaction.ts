/// <reference types="node" />
/** `IDBTransaction` as one SQLite transaction. `complete` is emitted only after its commit has been synced to disk. */
import { Emitter, StorageRequest } from "./events.js";
import type { DatabaseFile } from "./file.js";
import { afterMicrotasks } from "./file.js";
import { ObjectStore } from "./object-store.js";
import { toDomException } from "./sqlite.js";

export class Transaction extends Emitter {
  readonly durability = "strict";
  error: DOMException | null = null;
  #state: "active" | "committing" | "aborted" | "complete" = "active";
  readonly #pending: { request: StorageRequest; perform(file: DatabaseFile): unknown }[] = [];
  /** The number of pending requests that have been answered. */
  #answered = 0;

  constructor(
    private readonly file: DatabaseFile,
    private readonly stores: readonly string[],
    readonly mode: IDBTransactionMode,
  ) {
    super();
  }

  objectStore(name: string): ObjectStore {
    if (this.#hasEnded) throw new DOMException("The transaction has ended.", "InvalidStateError");
    if (!this.stores.includes(name)) throw new DOMException(`${name} is not in this transaction.`, "NotFoundError");
    return new ObjectStore(name, this.mode !== "readonly", this);
  }

  /** Queues an operation. It may return a promise. */
  request(perform: (file: DatabaseFile) => unknown): StorageRequest {
    if (this.#state !== "active") throw new DOMException("The transaction has ended.", "TransactionInactiveError");
    const request = new StorageRequest(this);
    this.#pending.push({ request, perform });
    return request;
  }

  commit(): void {
    if (this.#state !== "active") throw new DOMException("The transaction has ended.", "InvalidStateError");
    this.#state = "committing";
  }

  abort(): void {
    if (this.#hasEnded) throw new DOMException("The transaction has ended.", "InvalidStateError");
    this.#state = "aborted";
  }

  /** Answers requests until their listeners make no more, then commits. Resolves to whether it committed. */
  async run(): Promise<boolean> {
    try {
      this.file.statement(this.mode === "readonly" ? "BEGIN" : "BEGIN IMMEDIATE").run();
      while (!this.#hasEnded && this.#answered < this.#pending.length) {
        await this.#answerPending();
        await afterMicrotasks();
      }
      if (!this.#hasEnded) {
        this.file.statement("COMMIT").run();
        this.#state = "complete";
      }
    } catch (thrown) {
      this.error = toDomException(thrown);
    }
    if (this.#state !== "complete") {
      this.file.rollBack();
      this.fail(this.error);
      return false;
    }
    this.emit("complete");
    return true;
  }

  /** Ends a transaction that has written nothing. */
  fail(error: DOMException | null): void {
    this.#state = "aborted";
    this.error = error;
    for (const [index, { request }] of this.#pending.splice(this.#answered).entries())
      request.fail((index === 0 && error) || new DOMException("The transaction was aborted.", "AbortError"));
    this.emit("abort");
  }

  get #hasEnded(): boolean {
    return this.#state === "aborted" || this.#state === "complete";
  }

  async #answerPending(): Promise<void> {
    for (const { request, perform } of this.#pending.slice(this.#answered)) {
      let result = perform(this.file);
      if (result instanceof Promise) result = await result;
      if (this.#hasEnded) return;
      this.#answered += 1;
      request.succeed(result);
    }
  }
}
