/** Notices that the browser has deleted a user's records. A mark among the user's tables says that a worker has opened them. */
import { losses } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import { type StoreOptions, type Table, UserStore } from "../keys/user-store.js";

/** The name that release 0.7.0 gave the mark. */
const MARK = "session";

export class LossDetector {
  readonly #rows: Table;
  #mark: unknown;

  constructor(private readonly options: StoreOptions) {
    this.#rows = new UserStore(options).table();
  }

  /** Call it before each worker opens the database. */
  async check(): Promise<void> {
    const [mark, all] = await Promise.all([this.#rows.get(MARK), indexedDB.databases?.()]);
    const lacksRecords = all?.every(({ name }) => name !== this.options.database);
    if ((this.#mark && this.#mark !== mark) || (mark && lacksRecords)) losses.push("");
    this.#mark = mark;
  }

  /** Call it once the worker has opened the database, so that a mark without one means a loss. Returns that loss. */
  async opened(): Promise<RemudaError | undefined> {
    this.#mark ??= await this.#rows.add(MARK, crypto.randomUUID()).then(() => this.#rows.get(MARK));
    return losses.splice(0).map((cause) => RemudaError.client("client/data-lost", cause))[0];
  }
}
