import { abortable } from "../common/abort.js";
import { toU64 } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { ReadableIterator } from "./readable.js";
// biome-ignore lint/style/noRestrictedImports: `Item` is the released default of a type parameter.
import type { Item } from "../cbqs/types.js";
import type { Failure } from "../common/failure.js";

/** How many bytes of payload are read from the database at a time. */
export const PAGE_BYTES = 1024 * 1024;

/** An item has a local number, ascending: what `after` takes. */
export interface Numbered {
  item: bigint;
}

/** What an iterator needs of its client. */
export interface ItemSource<T extends Numbered = Item> {
  /** Registers the subscription, and returns its key. */
  acquire(): Promise<string>;
  /** Undoes one `acquire`. */
  release(key: string): void;
  /** Committed items after one, ascending; none when there are none. */
  read(key: string, after: bigint, maxBytes: number, maxItems?: number): Promise<T[]>;
  /** Whether no item follows this one. A source with this method also finds pruned items itself, and may skip numbers. */
  hasEnded?(after: bigint): boolean;
  /** Calls back at every change that could end a wait, until undone. */
  watch(key: string, changed: () => void): () => void;
  /** Why no more items will come, if so. */
  failure(key: string): Failure | null;
  isClosed(): boolean;
}

/**
 * The committed items of a subscription, one after the other.
 *
 * It holds two pages of rows at most: a slow consumer costs no memory, since what it has not
 * taken yet is in the database. It ends when the client is closed. It throws what ended its subscription, after the last stored item, and
 * the reason of its signal when that is aborted.
 */
export class ItemIterator<T extends Numbered = Item> extends ReadableIterator<T> {
  readonly #source: ItemSource<T>;
  readonly #signal: AbortSignal | undefined;
  readonly #backlog: number;
  #key: string | null = null;
  #after: bigint;
  #page: T[] = [];
  #ahead: Promise<T[]> | undefined;
  #next = 0;
  #isDone = false;
  #isHeld = false;
  /** Changes whenever a wait should look again; `#wake` ends the wait of the moment. */
  #changes = 0;
  #wake: (() => void) | null = null;
  #unwatch: (() => void) | null = null;

  /** While the consumer takes a page of more than `backlog` items, the next one is read. That needs reads without side effects. */
  constructor(source: ItemSource<T>, after: bigint | number, signal?: AbortSignal, backlog: number = Infinity) {
    super();
    this.#backlog = backlog;
    this.#source = source;
    this.#after = toU64(after, "after");
    this.#signal = signal;
  }

  override async return(): Promise<IteratorResult<T, undefined>> {
    this.#finish();
    return this.done();
  }

  protected override async advance(): Promise<IteratorResult<T, undefined>> {
    try {
      for (;;) {
        if (this.#isDone || this.#source.isClosed()) {
          this.#finish();
          return { done: true, value: undefined };
        }
        this.#signal?.throwIfAborted();
        const item = this.#page[this.#next];
        if (item) {
          this.#next += 1;
          this.#after = item.item;
          return { done: false, value: item };
        }
        await abortable({ signal: this.#signal }, () => this.#turnPage());
      }
    } catch (thrown) {
      // What fails because the client closed meanwhile is no failure.
      if (this.#isDone || this.#source.isClosed()) {
        this.#finish();
        return { done: true, value: undefined };
      }
      this.#finish();
      throw thrown;
    }
  }

  async #turnPage(): Promise<void> {
    const key = this.#key ?? (await this.#begin());
    const read = (after: bigint): Promise<T[]> => this.#source.read(key, after, PAGE_BYTES);
    const ahead = await this.#ahead;
    const failure = this.#source.failure(key);
    const changes = this.#changes;
    // An early read that was empty or failed may be out of date. It is repeated, and then throws its error.
    const page = ahead?.length && !failure ? ahead : await read(this.#after);
    this.#page = page;
    this.#ahead = page[this.#backlog] && read((page.at(-1) as T).item).catch(() => []);
    this.#next = 0;
    const first = this.#page[0]?.item ?? 0n;
    const skipsNumbers = this.#after > 0n && first > this.#after + 1n;
    if (skipsNumbers && !this.#source.hasEnded) throw RemudaError.client("client/items-pruned", `items ${this.#after + 1n} to ${first - 1n}`);
    if (this.#page.length > 0 || this.#isDone) return;
    if (this.#source.hasEnded?.(this.#after)) return this.#finish();
    if (failure) throw RemudaError.fromFailure(failure);
    if (changes === this.#changes) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  async #begin(): Promise<string> {
    const key = await this.#source.acquire();
    this.#key = key;
    this.#isHeld = true;
    if (this.#isDone) this.#release();
    else this.#unwatch = this.#source.watch(key, () => this.#changed());
    return key;
  }

  #changed(): void {
    this.#changes += 1;
    this.#wake?.();
    this.#wake = null;
  }

  #finish(): void {
    this.#isDone = true;
    this.#page = [];
    this.#ahead = undefined;
    this.#release();
    this.#changed();
  }

  #release(): void {
    this.#unwatch?.();
    this.#unwatch = null;
    if (!this.#isHeld || this.#key === null) return;
    this.#isHeld = false;
    this.#source.release(this.#key);
  }
}
