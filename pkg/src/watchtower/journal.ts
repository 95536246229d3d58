/** The latest signed messages of a feed publisher. With them, a restarted publisher signs no sequence twice. */
import { invalid, toU64 } from "../common/arguments.js";
import { Database } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import type { Profile } from "../common/profile.js";
import type { FeedPublisherOptions, Published } from "./types.js";

/** How many messages are stored for each stream. */
const STORED = 1_024n;
/** Keys sort as text, so a sequence is padded to the length of the largest. */
const DIGITS = 20;

export class Journal {
  /** The stored messages after the caller's `headSequence`, oldest first. */
  unsubmitted: Published[] = [];

  private constructor(
    private readonly database: Database,
    private readonly profile: Profile,
    private readonly stream: IDBValidKey,
    private readonly release: () => Promise<void>,
  ) {}

  static async open(
    profile: Profile,
    { stream, headSequence }: FeedPublisherOptions,
    release: () => Promise<void>,
  ): Promise<Journal> {
    const head = toU64(headSequence, "headSequence");
    const journal = new Journal(
      new Database("remuda-feed-messages", "signed", profile),
      profile,
      stream as IDBValidKey,
      release,
    );
    const later = journal.#range(head + 1n, 2n ** 64n);
    const rows: Published[] = (await journal.#transact("readonly", (store) => store.getAll(later))).result;
    const first = rows[0]?.sequence ?? head + 1n;
    if (first > head + 1n) throw invalid("headSequence", `at least ${first - 1n}, as the stored messages show`, head);
    journal.unsubmitted = rows.map(({ sequence, message }) => ({ sequence, message }));
    return journal;
  }

  /** Resolves once the message is on disk. Throws `store/conflict` if its sequence is taken. */
  add(published: Published): Promise<void> {
    const { sequence } = published;
    return this.#transact("readwrite", (store) => {
      store.add({ version: 1, ...published }, this.#key(sequence));
      if (sequence > STORED) store.delete(this.#range(0n, sequence - STORED));
    });
  }

  /** Deletes the messages from a sequence on. */
  deleteFrom(sequence: bigint): Promise<void> {
    return this.#transact("readwrite", (store) => void store.delete(this.#range(sequence, 2n ** 64n)));
  }

  /** Closes the connection after its transactions, and unlocks the folder. */
  close(): Promise<void> {
    this.database.close();
    return this.release();
  }

  #key(sequence: bigint): IDBValidKey {
    return [this.stream, String(sequence).padStart(DIGITS, "0")];
  }

  #range(first: bigint, last: bigint): IDBKeyRange {
    return this.profile.IDBKeyRange.bound(this.#key(first), this.#key(last));
  }

  #transact<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => T): Promise<T> {
    return this.database.transact(mode, work).catch((cause: Error) => {
      const [code, meaning] =
        cause.name === "ConstraintError"
          ? ["store/conflict", "Another publisher has signed this sequence. Use one publisher for each stream."]
          : ["store/unavailable", "The publisher's storage failed. Check its disk, and open the publisher again."];
      throw new RemudaError({ code, remedy: "surface", meaning, details: cause.message }, { cause });
    });
  }
}
