import { allowProxy } from "../common/proxy.js";

/** An iterator that is a `ReadableStream` too, and ends with its scope. Calls of `next` that overlap are answered one after the other. */
export abstract class ReadableIterator<T> implements AsyncIterableIterator<T>, AsyncDisposable {
  #turn: Promise<unknown> = Promise.resolve();
  readonly #asking = new Set<(result: IteratorResult<T, undefined>) => void>();
  #isReturned = false;

  constructor() {
    allowProxy(this);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** The next one, in order. */
  next(): Promise<IteratorResult<T, undefined>> {
    return new Promise((resolve, reject) => {
      this.#asking.add(resolve);
      if (this.#isReturned) this.done();
      this.#turn = this.#turn
        .then(() => this.advance())
        .then(resolve, reject)
        .then(() => this.#asking.delete(resolve));
    });
  }

  /** Ends it, a `next` that is waiting included. */
  abstract return(): Promise<IteratorResult<T, undefined>>;

  /** Ends every `next` that waits, even for a worker or the network. Returns the result of `return`. */
  protected done(): IteratorResult<T, undefined> {
    const done = { done: true, value: undefined } as const;
    this.#isReturned = true;
    for (const resolve of this.#asking) resolve(done);
    return done;
  }

  protected abstract advance(): Promise<IteratorResult<T, undefined>>;

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** The same as a stream, which takes one at a time. Either is to be used, not both. */
  readable(): ReadableStream<T> {
    return new ReadableStream<T>(
      {
        pull: async (controller) => {
          const { done, value } = await this.next();
          if (done) controller.close();
          else controller.enqueue(value);
        },
        cancel: async () => {
          await this.return();
        },
      },
      // Nothing is taken before it is wanted: what is taken counts as done, or is under a lease.
      { highWaterMark: 0 },
    );
  }
}

/** A generator as one. */
export class ReadableGenerator<T> extends ReadableIterator<T> {
  readonly #generator: AsyncGenerator<T, void, undefined>;

  constructor(generator: AsyncGenerator<T, void, undefined>) {
    super();
    this.#generator = generator;
  }

  override async return(): Promise<IteratorResult<T, undefined>> {
    // A generator takes this only after its current step.
    void this.#generator.return();
    return this.done();
  }

  protected override advance(): Promise<IteratorResult<T, undefined>> {
    return this.#generator.next() as Promise<IteratorResult<T, undefined>>;
  }
}
