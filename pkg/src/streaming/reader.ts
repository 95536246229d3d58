/** The iterators of topics. */
import { ReadableIterator } from "../runtime/readable.js";

/** How long `return` waits for the worker to release a lease. The worker may be restarting. */
const RELEASE_MS = 1_000;

/** Runs a generator with a signal that `return` aborts, so that a waiting `next` ends at once. */
export class Reader<T> extends ReadableIterator<T> {
  readonly #stop = new AbortController();
  readonly #generator: AsyncGenerator<T, void, undefined>;

  constructor(generate: (signal: AbortSignal) => AsyncGenerator<T, void, undefined>, signal: AbortSignal | undefined) {
    super();
    this.#generator = generate(AbortSignal.any(signal ? [signal, this.#stop.signal] : [this.#stop.signal]));
  }

  override async return(): Promise<IteratorResult<T, undefined>> {
    const done = this.done();
    this.#stop.abort();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise((resolve) => {
      timer = setTimeout(resolve, RELEASE_MS);
    });
    await Promise.race([this.#generator.return(), late]).finally(() => clearTimeout(timer));
    return done;
  }

  protected override advance(): Promise<IteratorResult<T, undefined>> {
    return this.#generator.next() as Promise<IteratorResult<T, undefined>>;
  }
}

/** Converts each value of another iterator. */
export class MappedReader<From, To> extends ReadableIterator<To> {
  readonly #inner: ReadableIterator<From>;
  readonly #convert: (value: From) => To;

  constructor(inner: ReadableIterator<From>, convert: (value: From) => To) {
    super();
    this.#inner = inner;
    this.#convert = convert;
  }

  override async return(): Promise<IteratorResult<To, undefined>> {
    await this.#inner.return();
    return this.done();
  }

  protected override async advance(): Promise<IteratorResult<To, undefined>> {
    const result = await this.#inner.next();
    try {
      return result.done ? result : { done: false, value: this.#convert(result.value) };
    } catch (thrown) {
      await this.#inner.return();
      throw thrown;
    }
  }
}
