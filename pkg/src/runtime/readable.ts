/** An iterator that is a `ReadableStream` too, and ends with its scope. Calls of `next` that overlap are answered one after the other. */
export abstract class ReadableIterator<T> implements AsyncIterableIterator<T>, AsyncDisposable {
  #turn: Promise<unknown> = Promise.resolve();

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** The next one, in order. */
  next(): Promise<IteratorResult<T, undefined>> {
    const turn = this.#turn.then(() => this.advance());
    this.#turn = turn.catch(() => undefined);
    return turn;
  }

  /** Ends it, a `next` that is waiting included. */
  abstract return(): Promise<IteratorResult<T, undefined>>;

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

  override return(): Promise<IteratorResult<T, undefined>> {
    return this.#generator.return() as Promise<IteratorResult<T, undefined>>;
  }

  protected override advance(): Promise<IteratorResult<T, undefined>> {
    return this.#generator.next() as Promise<IteratorResult<T, undefined>>;
  }
}
