/** A promise that reports when code asks for its value. `await` calls `then` only on a subclass. */
export class ObservedPromise<T> extends Promise<T> {
  #onAwaited: (() => void) | undefined;

  static of<T>(promise: Promise<T>, onAwaited: () => void): Promise<T> {
    const observed = new ObservedPromise<T>((resolve) => resolve(promise));
    observed.#onAwaited = onAwaited;
    return observed;
  }

  // biome-ignore lint/suspicious/noThenProperty: it overrides the method of a promise
  override then<Value = T, Fallback = never>(
    onValue?: ((value: T) => Value | PromiseLike<Value>) | null,
    onError?: ((reason: unknown) => Fallback | PromiseLike<Fallback>) | null,
  ): Promise<Value | Fallback> {
    const next = super.then(onValue, onError) as ObservedPromise<Value | Fallback>;
    if (onValue) this.#onAwaited?.();
    // A handler for errors alone waits for nothing, until its own result is awaited.
    else next.#onAwaited = this.#onAwaited;
    return next;
  }
}
